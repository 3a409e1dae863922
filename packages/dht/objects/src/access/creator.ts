// Decides whether a request comes from the creator of an object. Deploys, deletes, imports and
// inspections ask this.
//
// An object with code allows a stranger only what its handlers allow. Its creator may also deploy
// to it, make a dry run of a deploy, see what the handlers hide from readers, and delete it if it
// has no onDelete. The creator is:
//
//   the object has an owner's key (owners.ts)   whoever signs the request with that key
//   otherwise, in a cluster with a secret       any node
//   otherwise                                   the node that put it, which a version stores as
//                                               `owner`
//
// An instance has the creator of its class (ordered/classes/src/classes/owners.ts). Its `owner` is
// only the node of its first call.
//
// On an open network, the merge of two rivals that the homes could not rank has no creator.
//
// `inspect` shows the contents of the outbox, and the names of the timers of an object with an
// `onGet`, only to the creator and to nodes that may export the object.

import { defined } from '@halley/basics'
import {
  type Caller,
  claimOf,
  type Failure,
  holderOf,
  latestOwnership,
  parseStub,
  type Sibling
} from '@halley/model'
import type { ObjectsOptions } from '../options.ts'
import type { ClassCreator } from '../steps/step.ts'
import type { TurnRequest } from '../turns/turn-request.ts'
import { notOwner, OUTDATED, provesOwner } from './owners.ts'

/** A request, with everything that decides whether its caller is the creator. */
export interface Asking {
  readonly request: TurnRequest
  readonly caller: Caller
  readonly options: Pick<ObjectsOptions, 'isClosed' | 'isOpenNetwork' | 'exporters'>
  /** The class that has the key, if this node knows of one. */
  readonly target?: ClassCreator | undefined
}

/** @param all the version and its siblings, with their owners verified */
export function isCreator(asking: Asking, version: Sibling, all: readonly Sibling[]): boolean {
  if (parseStub(version.code?.source) !== undefined) return isCreatorOfClass(asking)
  const { request, caller, options } = asking
  const ownership = latestOwnership(all, version)
  if (ownership !== undefined) return provesOwner(request, ownership)
  // A request that a handler sends never has the rights of its node, because a node also runs the
  // handlers of strangers' objects.
  if (caller.object !== undefined) return false
  if (options.isClosed === true || caller.id === version.owner) return true
  if (options.isOpenNetwork === true) return false
  // Without strangers, objects that several nodes have put at once count as one (rivals.ts). Old
  // versions may name no node.
  return all.some(({ code, owner = caller.id }) => code !== undefined && owner === caller.id)
}

/**
 * A class with an owner's key needs that key's signature. Otherwise no handler's request counts.
 * Any node does, except on an open network, where only the one that first deployed the class does.
 */
function isCreatorOfClass({ request, caller, options, target = {} }: Asking): boolean {
  if (target.owner !== undefined) return target.owner === claimOf(request)?.key
  return (
    caller.object === undefined && (options.isOpenNetwork !== true || caller.id === target.creator)
  )
}

/** The failure for a request that only the version's creator may make. */
export function notCreator(
  { request, target = {} }: Asking,
  version: Sibling,
  all: readonly Sibling[],
  action: 'deploy to' | 'delete'
): Failure {
  const ownership = latestOwnership(all, version)
  const remedy =
    action === 'delete'
      ? '. To let others delete it, give it an onDelete that returns true. An operator can remove it with "force" (halley delete --force)'
      : ''
  if (parseStub(version.code?.source) !== undefined) {
    const { owner, creator } = target
    const node = creator === undefined ? 'unknown' : `the node ${creator}, which first deployed it`
    const who = owner === undefined ? node : `the key ${owner}`
    const message = `only the creator of its class may ${action} this instance, and that is ${who}${remedy}`
    return { code: 'NOT_OWNER', message, details: defined({ owner, creator }) }
  }
  if (ownership !== undefined) {
    const key = claimOf(request)?.key
    // The right key has signed, so `provesOwner` can only have refused the signature's age.
    if (key === holderOf(ownership)) return OUTDATED
    const why =
      key === undefined ? 'no key was given (ownerKey, --owned)' : `the given key is ${key}`
    const failure = notOwner(ownership, `${action} the object, and ${why}`)
    return { ...failure, message: failure.message + remedy }
  }
  const { owner } = version
  const who =
    owner === undefined ? 'its creator is unknown' : `that is the node ${owner}, which put it`
  const message = `only its creator may ${action} this object, and ${who}. In a cluster with a secret, any node will do${remedy}`
  return { code: 'REFUSED', message, ...(owner !== undefined && { details: { owner } }) }
}
