// The workload of the fault tests: HTTP clients that pick a random node for each request, and
// record all requests and answers.
import { setTimeout } from 'node:timers/promises'
import type { Prng } from '@halley/basics'
import { type Answer, type Call, type Shown, shownTo, usageOf } from './history.ts'

/**
 * The timeout of a patient client. It is longer than a node takes to answer that a request has
 * failed.
 */
const PATIENT_MS = 25_000

/**
 * Most clients give up early and use another node. Otherwise they would mostly wait for nodes that
 * hang.
 */
const HASTY_MS = 1_000

/** Returns the URL of a node, or undefined if it is down. */
export type Nodes = (name: string) => string | undefined

/** Sends requests, and records each with its answer. */
export class Journal {
  readonly calls: Call[] = []
  readonly #nodes: Nodes

  constructor(nodes: Nodes) {
    this.#nodes = nodes
  }

  /** Sends a request. Returns undefined if the node is down, and records nothing. */
  async ask(asked: Asked, patienceMs = PATIENT_MS): Promise<Call | undefined> {
    const { basis, ...rest } = asked
    const http = this.#nodes(asked.node)
    if (http === undefined) return undefined
    const startedAt = performance.now()
    const answer = await answerTo(http, asked, patienceMs).catch(() => undefined)
    const endedAt = performance.now()
    const id = this.calls.length
    const call: Call = {
      id,
      ...rest,
      startedAt,
      endedAt,
      ...(basis === undefined ? {} : { basis: basis.id }),
      ...(answer === undefined ? {} : { answer })
    }
    this.calls.push(call)
    return call
  }
}

type Asked = Pick<Call, 'client' | 'node' | 'op' | 'key' | 'tags'> & {
  readonly basis?: Call | undefined
}

/** Runs one client until `until` returns true. */
export async function work(
  client: string,
  {
    journal,
    names,
    keys,
    prng,
    thinkMs,
    until
  }: {
    journal: Journal
    names: readonly string[]
    keys: readonly string[]
    prng: Prng
    /** The average pause between two requests. */
    thinkMs: number
    until: () => boolean
  }
): Promise<void> {
  const patienceMs = prng.pick([HASTY_MS, HASTY_MS, PATIENT_MS])
  for (let count = 0; !until(); count++) {
    const key = prng.pick(keys)
    const node = prng.pick(names)
    const read = await journal.ask({ client, node, op: 'get', key }, patienceMs)
    if (read?.answer?.ok === true) await write(`${client}.${count}`, read)
    await setTimeout(prng.below(2 * thinkMs))
  }

  async function write(tag: string, basis: Call): Promise<void> {
    const { key } = basis
    // The write usually goes to another node than the read did. A context is valid at every node.
    const node = prng.pick(names)
    const use = usageOf(key)
    if (use === 'deleted' && shownTo(basis).length > 0 && prng.chance(0.4)) {
      await journal.ask({ client, node, op: 'delete', key, basis }, patienceMs)
    } else {
      const kept = use === 'set' ? new Set(shownTo(basis).flatMap(({ tags }) => tags)) : []
      // One put in ten carries no context, and so replaces what it finds.
      const isBlind = use !== 'set' && prng.chance(0.1)
      const put = { client, node, op: 'put', key, tags: [...kept, tag] } as const
      await journal.ask(isBlind ? put : { ...put, basis }, patienceMs)
    }
  }
}

async function answerTo(
  http: string,
  { op, key, tags, basis }: Asked,
  patienceMs: number
): Promise<Answer> {
  const context = basis?.answer?.ok === true ? basis.answer.context : undefined
  const answer = await fetch(`${http}/v1/objects/${key}`, {
    method: op.toUpperCase(),
    headers: {
      ...(op === 'put' ? { 'content-type': 'application/json' } : {}),
      ...(context === undefined ? {} : { 'halley-context': context })
    },
    ...(op === 'put' ? { body: JSON.stringify({ value: { tags } }) } : {}),
    signal: AbortSignal.timeout(patienceMs)
  })
  const body = (await answer.json()) as Body
  const told = answer.headers.get('halley-context') ?? undefined
  const carried = told === undefined ? {} : { context: told }
  if (op === 'get' && body.error?.code === 'NOT_FOUND') return { ok: true, ...carried, shown: [] }
  // A conflict comes with an error, but also with all versions and their context.
  if (body.error !== undefined && body.siblings === undefined)
    return { ok: false, code: body.error.code }
  if (op !== 'get') return { ok: true, ...carried, versions: body.versions ?? [] }
  const shown = body.siblings ?? [{ version: body.version as string, value: body.value as Value }]
  return {
    ok: true,
    ...carried,
    hasValue: body.value !== undefined,
    shown: shown.map(({ version, value }): Shown => ({ version, tags: value.tags }))
  }
}

interface Value {
  readonly tags: string[]
}

interface Body {
  readonly error?: { readonly code: string }
  readonly versions?: string[]
  readonly version?: string
  readonly value?: Value
  readonly siblings?: readonly { readonly version: string; readonly value: Value }[]
}
