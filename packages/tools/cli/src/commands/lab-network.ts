// halley lab run --on network: gives the lab a running network, through the HTTP API of the nodes
// that the user has named.
import {
  ask,
  asResult,
  CliError,
  failoverOf,
  type NodesOptions,
  nodesOf,
  objectPath,
  Retries,
  type Terminal,
  unless,
  withQuery
} from '@halley/cli-kit'
import type { RunningNetwork } from '@halley/lab'
import { fromJson, toJson } from '@halley/model'
import type { Logged } from 'halley'

interface Answer {
  readonly value?: unknown
  readonly siblings?: readonly Answer[]
}

export function runningNetwork(options: NodesOptions, terminal: Terminal): RunningNetwork {
  const nodes = [...new Set(nodesOf(options.node))]
  const anyNode = { ...options, node: nodes[0] as string, failover: failoverOf(nodes) }
  const retries = new Retries(anyNode, terminal)
  const readAt = async <Body>(node: string, path: string): Promise<Body | undefined> => {
    const reply = await ask<Body>(
      { ...options, node },
      { method: 'GET', path, isOneOfMany: true }
    ).catch(asResult)
    return reply instanceof CliError ? undefined : reply.body
  }
  return {
    nodes,
    // The object may already exist, if a response was lost.
    put: (key, body) =>
      retries
        .ask({ method: 'PUT', path: objectPath(key, '?ifNoneMatch=*'), body })
        .catch(unless('PRECONDITION_FAILED')),
    get: async (key, payload) => {
      const path = withQuery(
        objectPath(key),
        payload === undefined ? {} : { payload: JSON.stringify(toJson(payload)) }
      )
      const reply = await ask<Answer>(anyNode, { method: 'GET', path }).catch(asResult)
      if (reply instanceof CliError) return { error: reply.code }
      return {
        answers: (reply.body.siblings ?? [reply.body]).map(({ value = null }) => fromJson(value))
      }
    },
    delete: async (key) => {
      const reply = await ask(anyNode, { method: 'DELETE', path: objectPath(key) }).catch(asResult)
      return !(reply instanceof CliError) || reply.code === 'NOT_FOUND'
    },
    logs: (node, key, after) =>
      readAt<Logged>(node, withQuery(objectPath(key, '/logs'), { after })),
    // Whether the user has named every node: each named node answers, and knows only named ones.
    isWhole: async () => {
      const named = await Promise.all(
        nodes.map((node) => readAt<{ id: string }>(node, '/v1/status'))
      )
      const known = await Promise.all(
        nodes.map((node) => readAt<{ peers: { id: string }[] }>(node, '/v1/peers'))
      )
      return known.every((one) =>
        one?.peers.every(({ id }) => named.some((node) => node?.id === id))
      )
    }
  }
}
