// Starts a small network for the script of an example. Its nodes run in this process, on loopback,
// and keep their objects in memory.
import { setTimeout } from 'node:timers/promises'
import { type CreateNodeOptions, createNode, type HalleyNode } from 'halley-dht'

/**
 * Prints a line of the script: to the terminal, or to the test that compares it with the README.
 */
export type Print = (line: string) => void

/**
 * Generous timeouts. All nodes share one process, and on a busy machine they would otherwise
 * consider each other down.
 */
export const GENEROUS_TIMEOUTS = {
  replicaTimeoutMs: 10_000,
  coordinatorTimeoutMs: 30_000,
  requestTimeoutMs: 60_000
}

/** Starts nodes, connects them all with each other, runs `act`, and stops the nodes. */
export async function withNodes<
  T,
  Services extends Record<string, unknown> = Record<string, unknown>
>(
  count: number,
  act: (nodes: readonly HalleyNode<Services>[]) => Promise<T>,
  options: CreateNodeOptions<Services> = {}
): Promise<T> {
  const nodes: HalleyNode<Services>[] = []
  const common = { workers: 1, ...options, tuning: { ...GENEROUS_TIMEOUTS, ...options.tuning } }
  try {
    const first = await createNode(common)
    nodes.push(first)
    const start = () => createNode({ ...common, bootstrap: first.addresses() })
    for (const started of await Promise.allSettled(Array.from({ length: count - 1 }, start))) {
      if (started.status === 'rejected') throw started.reason
      nodes.push(started.value)
    }
    await until(() => nodes.every((node) => node.status().peers === count - 1), 'the nodes to meet')
    return await act(nodes)
  } finally {
    await Promise.all(nodes.map((node) => node.stop()))
  }
}

/** Resolves when the condition holds. @throws Error after a minute */
export async function until(
  condition: () => boolean | Promise<boolean>,
  what: string
): Promise<void> {
  for (let check = 0; check < CHECKS; check++) {
    if (await condition()) return
    await setTimeout(CHECK_MS)
  }
  throw new Error(`waited ${(CHECKS * CHECK_MS) / 1_000} s for ${what}`)
}

/** The code of the error, or `done` if there was none. */
export async function codeOf(asked: Promise<unknown>): Promise<string> {
  try {
    await asked
    return 'done'
  } catch (error) {
    if (error instanceof Error && 'code' in error) return String(error.code)
    throw error
  }
}

const CHECKS = 600
const CHECK_MS = 100
