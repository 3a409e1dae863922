// selectReplicas: the object chooses the nodes that hold copies besides its N regular replicas. The
// handler runs after a put has created or replaced it, and each time that its timer `replicas`
// fires, at the first of the key's nodes that is up.
//
//   put, tick of `replicas` ──► select ──► [refreshing] ──► selectReplicas(neighbors)
//                           ──► place: leases and copies
//
// The handler sees this node's own copy. It must not change the object, because a choice makes no
// version.
import { decodeValue, type NodeId, REPLICAS, type Value } from '@halley/model'
import type { Invocation, Outcome, Succeeded } from '../handlers/invocation.ts'
import {
  contextOnly,
  type EventFacts,
  handles,
  invoke,
  localChange,
  type Step
} from '../steps/step.ts'
import type { SelectRequest } from '../turns/turn-request.ts'
import { stateParts } from './crdt.ts'
import { changedBy } from './tick.ts'
import { SELECT_HANDLER } from './timers.ts'

export function selectStep(facts: EventFacts<SelectRequest>): Step {
  const { live, outcomes, quorum, request } = facts
  const version = live.findLast((sibling) => handles(sibling, SELECT_HANDLER))
  const [outcome] = outcomes
  if (version?.code !== undefined && outcome === undefined) {
    const { neighbors } = request
    return invoke(facts, version.code, 'select', { ...stateParts(facts.key, version), neighbors })
  }
  if (outcome?.ok === false) return { do: 'fail', failure: outcome.failure }
  const nodes = outcome === undefined ? [] : (returned(outcome) as readonly Value[])
  const chosen = new Set(nodes.map((node) => idOf(node) as NodeId))
  return {
    do: 'commit',
    edits: [],
    ...localChange(facts),
    quorum,
    chosen: [...chosen],
    answer: contextOnly
  }
}

/**
 * A failure if the handler changed the object, or returned anything but neighbors that it was
 * given.
 */
export function checkSelection({ event, neighbors = [] }: Invocation, outcome: Outcome): Outcome {
  if (event !== 'select' || !outcome.ok) return outcome
  const change = changedBy(outcome)
  const fault = faultOf(returned(outcome), neighbors)
  if (change === undefined && fault === undefined) return outcome
  const message =
    change === undefined
      ? `selectReplicas returned ${fault}; at most ${REPLICAS} of the neighbors that it was given are allowed, each as it was given or by its id`
      : `selectReplicas ${change}; it may change only local, so do that in onTimer`
  return { ok: false, failure: { code: 'SELECTION_INVALID', message }, usage: outcome.usage }
}

function faultOf(nodes: Value, neighbors: readonly NodeId[]): string | undefined {
  if (!Array.isArray(nodes)) return 'no array'
  if (nodes.length > REPLICAS) return `${nodes.length} nodes`
  const ids = nodes.map(idOf)
  if (ids.includes(undefined)) return 'something that is no node'
  const stranger = ids.find((id) => id !== undefined && !neighbors.includes(id))
  return stranger && `the node ${stranger.slice(0, 128)}, which is not one of the neighbors`
}

/** The returned value. Returning nothing chooses no nodes. */
function returned({ reply }: Succeeded): Value {
  return (reply === undefined ? null : decodeValue(reply, 'what selectReplicas returned')) ?? []
}

function idOf(node: Value): NodeId | undefined {
  const id = typeof node === 'object' && node !== null && 'id' in node ? node.id : node
  return typeof id === 'string' ? id : undefined
}
