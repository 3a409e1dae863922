// The requests of `halley demo`. On a busy machine a node may miss a deadline or a quorum, so each
// request is retried after any transient error. Other commands are more careful, but no object of
// the demo is harmed by a repeated request.

import { randomUUID } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import {
  type ApiRequest,
  ask,
  CliError,
  isMisaddressed,
  objectPath,
  type Reply,
  unless
} from '@halley/cli-kit'
import { steadyMs } from '@halley/clock'
import type { Usage } from '@halley/model'
import { retryOf } from '@halley/model/retries'
import type { Inspected } from '../commands/inspect.ts'
import type { Child } from './child.ts'

type Node = Pick<Child, 'http'>

const RETRY_PERIOD_MS = 60_000
const PAUSE_MS = 100
/** How long the demo waits for something that it can continue without. */
const WAIT_MS = 20_000

/** @throws CliError as `ask`, if the error is permanent or has lasted a minute */
export async function request({ http }: Node, apiRequest: ApiRequest): Promise<Reply['body']> {
  const [id, startMs] = [randomUUID(), steadyMs()]
  // A request for an ordered object keeps its id in all attempts, so that it takes effect once. Any
  // other request gets a new id for each attempt, because its coordinator may refuse every retry
  // with the old id.
  const isOrdered = apiRequest.path.startsWith('/v1/ordered/')
  for (let elapsedMs = 0; ; elapsedMs = Math.ceil(steadyMs() - startMs)) {
    try {
      return (
        await ask(
          { node: http },
          { ...apiRequest, ...(isOrdered && { attempt: { id, elapsedMs } }) }
        )
      ).body
    } catch (error) {
      if (!isRetryable(error) || elapsedMs > RETRY_PERIOD_MS) throw error
      await setTimeout(PAUSE_MS)
    }
  }
}

function isRetryable(error: unknown): boolean {
  // A node that refuses connections has ended, as after Ctrl-C, and nobody restarts it.
  if (!(error instanceof CliError) || isMisaddressed(error)) return false
  // A handler passes on the error of its own call, such as a lookup that timed out.
  const code = String(error.details.thrown ?? error.code)
  return retryOf({ code }) !== 'no'
}

export interface Stored {
  readonly versions: readonly string[]
  readonly coordinator: string
  /** Absent if the answer of the attempt that took effect was lost. */
  readonly usage?: Usage
}

/** Puts an object under a free key. A retry may find it there already. */
export async function create(node: Node, key: string, code: string): Promise<Stored> {
  const put = { method: 'PUT', path: objectPath(key, '?ifNoneMatch=*'), body: { code } } as const
  const stored = await request(node, put).catch(unless('PRECONDITION_FAILED'))
  if (stored !== undefined) return stored as unknown as Stored
  const { versions, coordinator } = await inspect(node, key)
  return { versions: versions.map(({ version }) => version), coordinator }
}

export function get(node: Node, key: string): Promise<Reply['body']> {
  return request(node, { method: 'GET', path: objectPath(key) })
}

export async function inspect(node: Node, key: string): Promise<Inspected> {
  return (await request(node, {
    method: 'GET',
    path: objectPath(key, '/inspect')
  })) as unknown as Inspected
}

/** The ids of the nodes that are responsible for the key, in order of preference. */
export async function lookUp(node: Node, key: string): Promise<readonly string[]> {
  return (await request(node, { method: 'GET', path: `/v1/lookup/${key}` })).nodes as string[]
}

/** Polls until the condition holds, or the time is up. */
export async function waitFor(condition: () => Promise<boolean>, limitMs = WAIT_MS): Promise<void> {
  const end = steadyMs() + limitMs
  while (!(await condition()) && steadyMs() < end) await setTimeout(PAUSE_MS)
}
