// The restore event: a put of versions from an export. They replace whatever is there, and keep
// their state, code, timers, lifetimes and owners. No handler runs, because onPut already ran when
// the object was first put, and might reset the state.
//
// On an open network, an object with code is replaced only through one of its homes, a node that
// the operator has named, or the node that put it. An object with an owner's key needs one of the
// first two, even under a free key.
//
// The object gets a new incarnation id, so it does not see the replica-local state (`local`) of an
// earlier object under this key. The versions count as written now. With their old times they would
// look like copies that have missed a deletion. Their crdt fields count as written now too, because
// an earlier removal would otherwise undo them. The exception is an object with siblings: their
// fields keep their histories, which the merge still needs.
//
// An export made after a partition may have more versions than a put may leave, so only the limits
// of a record apply.

import type { Millis, Mutable } from '@halley/basics'
import {
  type Content,
  type Edit,
  EMPTY_VECTOR,
  type Failure,
  hasCrdtFields,
  isOrdered,
  isOwned,
  type Key,
  mayExport,
  type NodeId,
  type ObjectRecord,
  type PeerRules,
  PLAIN_VALUE_BYTES,
  type PutRequest,
  type ReadObject,
  restoredState,
  type Sibling
} from '@halley/model'
import { isCreator } from '../access/creator.ts'
import { hasOwner } from '../access/owners.ts'
import { isInstance } from '../classes/instance.ts'
import { contextAfter, newIncarnation } from '../steps/edits.ts'
import type { EventFacts, Step } from '../steps/step.ts'
import { present } from '../versions/rivals.ts'
import { SELECT_HANDLER } from './timers.ts'

const GUARDED: Failure = {
  code: 'REFUSED',
  message:
    'there is an object with code that another node has put, or the object has an owner, and an import would bypass its handlers. Import through one of its homes, or through a node that they name with --allow-export'
}

/** Whether the node is neither one of the object's replicas, nor named by the operator. */
export function isStranger(
  node: NodeId,
  { self, options }: { readonly self: NodeId; readonly options: PeerRules },
  { list, quorum }: Pick<ReadObject, 'list' | 'quorum'>
): boolean {
  return node !== self && !mayExport(options, node) && !list.slice(0, quorum.n).includes(node)
}

export function restoreStep(facts: EventFacts<PutRequest>, { siblings }: ObjectRecord): Step {
  const { record, caller, now } = facts
  const live = present(facts)
  // An owner's signature does not cover the state, so a stranger could pass off its own under a
  // free key.
  const isGuarded =
    [...live, ...siblings].some(hasOwner) ||
    live.some(
      (version) => version.code && (isInstance(version) || !isCreator(facts, version, live))
    )
  if (facts.stranger && isGuarded) return { do: 'fail', failure: GUARDED }
  const replaced = record.siblings.map(({ dot }) => dot)
  const born = newIncarnation(facts)
  const versions =
    siblings.length === 1 ? siblings.map((version) => asNewWrite(facts, version)) : siblings
  const edits: Edit[] = versions.map((version, at) => ({
    supersedes: at === 0 ? replaced : [],
    content: importedContent(version, caller.id, born, now)
  }))
  return {
    do: 'commit',
    edits,
    ...(replaced.length === 0 ? {} : { local: null }),
    quorum: facts.request.quorum ?? facts.quorum,
    ...(siblings.some(({ code }) => code?.handlers.includes(SELECT_HANDLER))
      ? { selects: true }
      : {}),
    answer: (after, dots) => ({ context: contextAfter(EMPTY_VECTOR, after, dots), dots })
  }
}

/** @param importer the node that becomes the owner, unless the version has one */
export function importedContent(
  { dot: _, ...content }: Sibling,
  importer: NodeId,
  born: string,
  now: Millis
): Mutable<Content> {
  return Object.assign(content, { owner: content.owner ?? importer, born, writtenAt: now })
}

/** A larger value gains little from a batch. */
const BATCHED_VALUE_BYTES = 16 * 1024

/** Whether a batch may import the record: one small value, with nothing to decide. */
export function isPlainImport(key: Key, { siblings }: ObjectRecord): boolean {
  const [version] = siblings
  if (version === undefined || siblings.length > 1 || isOwned(key)) return false
  const { kind, state, code, timers, quorum, ownership } = version
  const isPlain = kind === 'value' && (code ?? timers ?? quorum ?? ownership) === undefined
  return isPlain && state.length <= BATCHED_VALUE_BYTES
}

/** The only version of an imported object, as if a client had just written its state. */
function asNewWrite({ key, record, now }: EventFacts, version: Sibling): Sibling {
  if (isOrdered(key)) return version
  if (!hasCrdtFields(version))
    return version.code === undefined ? { ...version, isBlind: true } : version
  const replaced = record.siblings.filter(hasCrdtFields).map(({ state }) => state)
  const state = restoredState(version.state, replaced, now)
  return state.length <= PLAIN_VALUE_BYTES ? { ...version, state } : version
}
