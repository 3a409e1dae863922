// Decides a put of code at a key that already holds something. Such a put never writes, because
// only a deploy changes code.
//
// The put succeeds if the object has this code already, so that a program can put its object
// whenever it starts. But success must not hide that a part of the put was dropped. So the put's
// value and user must be those that the object was created with, and its owner's key must be the
// object's. Otherwise an author would mistake a stranger's object for her own.
//
// Only the creator may repeat a put with a value. For anybody else, success would confirm a guess
// at a secret.
import {
  type Failure,
  hasSeen,
  INITIAL_DIGITS,
  type PutRequest,
  type Sibling,
  sha256
} from '@halley/model'
import { isCreator } from '../access/creator.ts'
import { notOwner } from '../access/owners.ts'
import type { Succeeded } from '../handlers/invocation.ts'
import { contextOnly, type EventFacts, propertiesOf, type Step } from '../steps/step.ts'
import { decidingVersions } from '../versions/rivals.ts'

/**
 * What a new object keeps of its put, to recognize a repetition. It keeps nothing if onPut has
 * consumed a part of the value, such as `{ add: 1 }`, and there is an onUpdate. Such a value may be
 * an operation, which its sender expects to take effect each time.
 */
export function repeatablePut(
  facts: EventFacts<PutRequest>,
  created: Succeeded
): Pick<Sibling, 'initial'> {
  const { value } = facts.request
  if (value === undefined || !created.handlers.includes('onUpdate')) return initialOf(facts)
  const state = propertiesOf(created) ?? {}
  const given = Object.keys(propertiesOf({ state: value }) ?? {})
  return given.every((name) => Object.hasOwn(state, name)) ? initialOf(facts) : {}
}

function initialOf({
  request: { value },
  caller: { user }
}: EventFacts<PutRequest>): Pick<Sibling, 'initial'> {
  if (value === undefined && user === undefined) return {}
  return {
    initial: sha256(JSON.stringify([value && sha256(value), user])).slice(0, INITIAL_DIGITS)
  }
}

export function repeatedPutStep(facts: EventFacts<PutRequest>): Step {
  const failure = repetitionRefusal(facts)
  if (failure !== undefined) return { do: 'fail', failure }
  return { do: 'commit', edits: [], quorum: facts.quorum, answer: contextOnly }
}

/** Why the put does not repeat the one that has created the object. */
export function repetitionRefusal(facts: EventFacts<PutRequest>): Failure | undefined {
  const { code, signature, value, claim } = facts.request
  const versions = decidingVersions(facts)
  const version = versions.findLast((one) => one.code !== undefined)
  if (version?.code === undefined) return OVER_VALUE
  const isSameCode =
    version.code.source === code && (signature ?? version.code.signature) === version.code.signature
  const { ownership } = version
  if (!isSameCode)
    return ownership ? notOwner(ownership, 'change the code, by a deploy') : OVER_CODE
  if (claim !== undefined && (claim.key !== ownership?.key || claim.handTo !== ownership.handTo))
    return OF_ANOTHER_CREATOR
  if (value !== undefined && !isCreator(facts, version, versions)) return OF_ANOTHER_CREATOR
  // `initial` is a hash of the value and the user. A put with neither has nothing to compare.
  const { initial = version.initial } = initialOf(facts)
  if (initial !== version.initial) return OTHER_VALUE
  return asksForChange(facts.request, version) ? NO_CHANGE : undefined
}

/** Whether the put is meant for an object that exists, and so cannot be meant to create it. */
function asksForChange({ update, context, conditions }: PutRequest, version: Sibling): boolean {
  const hasRead = context !== undefined && hasSeen(context, version)
  return update === true || conditions?.match !== undefined || hasRead
}

const NO_CHANGE: Failure = {
  code: 'REFUSED',
  message:
    'a put of code only creates an object, so with "update", "context" or "ifMatch" it cannot change this one. To give a value to its onUpdate, put it without code and with "update: true". To start afresh, delete the object first'
}

const OVER_VALUE: Failure = {
  code: 'REFUSED',
  message:
    'a put of code only creates an object, and the key holds a plain value. Delete that first'
}

const OVER_CODE: Failure = {
  code: 'REFUSED',
  message:
    'a put of code only creates an object, and the key holds one with other code, or another signature. Its creator can change the code with "deploy", which keeps the state, or delete it first'
}

const OF_ANOTHER_CREATOR: Failure = {
  code: 'REFUSED',
  message:
    'the key holds an object with this code, but another node or key has created it, so the value or the owner of this put would be dropped. To send a value, put it without code and with "update: true". To remain an object\'s creator after a restart, give it an owner, or give your node a data folder'
}

const OTHER_VALUE: Failure = {
  code: 'REFUSED',
  message:
    'the key holds an object with this code, which was not created with this value, or not by this user, or has no record of that, or whose onPut has consumed the value. To create it only if it is absent, pass "ifAbsent", and expect PRECONDITION_FAILED. To give a value to its onUpdate, put it without code and with "update: true". To start afresh, delete the object first'
}
