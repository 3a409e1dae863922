// Translates the network calls that handlers make (comet.get, put, delete, lookup, reads) and their
// results. The sandbox works with JavaScript values, and the node's state machines (the cores) with
// encoded bytes.

import { defined } from '@halley/basics'
import { markUndefined } from '@halley/class-model/arguments'
import {
  decodeBoxed,
  encodeValue,
  isPlainObject,
  PAYLOAD_BYTES,
  PLAIN_VALUE_BYTES,
  parseKey,
  type Value
} from '@halley/model'
import type { PeerView } from '@halley/network'
import type { Call, CallAnswer, CallResult, NodeAnswer, ReadCall, Waiting } from '@halley/objects'
import type { Call as SandboxCall, CallResult as SandboxResult } from '@halley/sandbox'

type SandboxRead = Extract<SandboxCall, { type: ReadCall['type'] }>

/**
 * Encodes what a suspended handler waits for: `calls` to other keys, and `reads` of other
 * instances.
 * @throws ModelError KEY_INVALID, VALUE_INVALID, VALUE_TOO_LARGE if one cannot be sent
 */
export function callsOf(actions: readonly SandboxCall[]): Pick<Waiting, 'calls' | 'reads'> {
  const [calls, reads]: [Call[], ReadCall[]] = [[], []]
  for (const action of actions)
    if (isRead(action)) reads.push(readOf(action))
    else calls.push(callOf(action))
  return reads.length === 0 ? { calls } : { calls, reads }
}

function isRead(action: SandboxCall): action is SandboxRead {
  return action.type === 'object' || action.type === 'queries'
}

function readOf({ id, type, key, payload }: SandboxRead): ReadCall {
  const { method, args } = payload as { method: string; args: { value?: Value }[] }
  const call = [method, ...markUndefined(args.map(({ value }) => value))]
  return {
    id,
    type,
    key: parseKey(key),
    method,
    payload: encodeValue(call, 'the read', PAYLOAD_BYTES)
  }
}

function callOf(action: Exclude<SandboxCall, SandboxRead>): Call {
  const { id, type } = action
  const key = parseKey(action.key)
  if (type === 'lookup') {
    const withUnreachable = isPlainObject(action.payload) && action.payload.unreachable === true
    return { id, type, key, ...(withUnreachable && { withUnreachable }) }
  }
  const nodes = type === 'delete' ? undefined : action.nodes
  const named = nodes === undefined ? {} : { nodes }
  if (type === 'put') {
    if (action.value === undefined) return { id, type, key, ...named }
    return { id, type, key, value: encodeValue(action.value, 'the data of comet.put'), ...named }
  }
  if (action.payload === undefined) return { id, type, key, ...named }
  return {
    id,
    type,
    key,
    payload: encodeValue(action.payload, 'the payload', PAYLOAD_BYTES),
    ...named
  }
}

/**
 * Decodes the result of a call for the handler that waits for it.
 * @param nodeAddresses the addresses of nodes, if known
 */
export function resultOf(result: CallResult, nodeAddresses?: () => NodeAddresses): SandboxResult {
  const { id } = result
  if (result.ok) return { id, ok: true, ...answerOf(result.answer, nodeAddresses) }
  const { code, message } = result.failure
  return { id, ok: false, error: { code, message } }
}

// An empty result resolves the handler's promise with undefined.
function answerOf(
  answer: CallAnswer,
  nodeAddresses: (() => NodeAddresses) | undefined
): { value?: Value } {
  if ('absent' in answer) return {}
  if ('value' in answer)
    return { value: decodeBoxed(answer.value, 'the answer', PLAIN_VALUE_BYTES) }
  if ('nodes' in answer)
    return { value: describeNodes(answer.nodes, nodeAddresses, answer.unreachable) }
  return { value: answer.answers.map(nodeAnswer) }
}

function nodeAnswer(answer: NodeAnswer): Value {
  if ('value' in answer)
    return { node: answer.node, value: decodeBoxed(answer.value, 'the answer') }
  if (!('failure' in answer)) return { node: answer.node }
  const { code, message } = answer.failure
  return { node: answer.node, error: { code, message } }
}

/**
 * IP addresses of nodes by their ids, as this node reaches them. Handlers get them with the nodes,
 * so that an object can choose nodes that do not fail together.
 */
export type NodeAddresses = ReadonlyMap<string, string>

/** @param own this node; its address is empty if it is unknown */
export function nodeAddressesOf(
  peers: readonly PeerView[],
  own: { readonly id: string; readonly address: string }
): NodeAddresses {
  const known = peers.flatMap(({ id, addresses }): [string, string][] => {
    // The address of a relay is not that of the node behind it.
    const direct = addresses.filter((multiaddr) => !multiaddr.includes('/p2p-circuit'))
    const [address] = direct.flatMap((multiaddr) => /^\/ip[46]\/([^/]+)/.exec(multiaddr)?.[1] ?? [])
    return address === undefined ? [] : [[id, address]]
  })
  return new Map(own.address === '' ? known : [...known, [own.id, own.address]])
}

/** Nodes as handlers see them. */
export function describeNodes(
  ids: readonly string[],
  nodeAddresses: (() => NodeAddresses) | undefined,
  unreachable?: readonly string[]
): Value {
  const known = nodeAddresses?.()
  return ids.map((id) => ({
    id,
    ...defined({ address: known?.get(id), unreachable: unreachable?.includes(id) })
  }))
}
