// A contender is a system that the suite `counters` measures: Halley, etcd or workerd. It has nodes
// that keep durable counters, and an HTTP request that increments (raises) one.
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { createPrng } from '@halley/basics'
import { Pipe } from '../../../test/faults/force/proxy/pipe.ts'
import { FAIR } from '../../../test/faults/force/proxy/weather.ts'
import { eventually } from '../../../test/support/wait.ts'
import type { ClassName } from './classes.ts'

/** A POST. In its path and body, `%s` stands for the counter's name, which is four digits. */
export interface Change {
  readonly path: string
  readonly body: string
}

export interface Contender {
  readonly urls: readonly string[]
  /** The processes of all nodes. */
  readonly pids: readonly number[]
  /** Only Halley has classes. */
  change(className?: ClassName): Change
  /**
   * Kills the node that orders the changes of this counter, and returns the URL of another. Absent
   * for a single node.
   */
  killLeader?(counter: string): Promise<string>
  /** The messages and the commits to disk of all nodes so far. Only Halley reports them. */
  counts?(): Promise<{ readonly messages: number; readonly commits: number }>
  stop(): Promise<void>
}

export interface Layout {
  readonly nodes: number
  /** The round trip between nodes. With 0 they connect directly. */
  readonly rttMs: number
}

/**
 * The address on which nodes listen for each other. Outgoing sockets use 127.0.0.1 instead, so none
 * takes a port that was found free here.
 */
export const PEER_HOST = '127.0.0.2'

/**
 * The port of PEER_HOST at which the other nodes reach this one: its own, or that of a new proxy
 * which adds the round trip.
 */
export async function portForPeers(port: number, { rttMs }: Layout): Promise<number> {
  if (rttMs === 0) return port
  const [weather, prng] = [{ ...FAIR, delayMs: rttMs / 2 }, createPrng('delays')]
  const forward = (source: Socket, sink: Socket): void => {
    new Pipe(source, sink, () => weather, prng)
    // Nodes start one by one, and are killed. The pipe passes the end on.
    source.on('error', () => {})
  }
  const server = createServer({ allowHalfOpen: true, noDelay: true }, (dialled) => {
    const onward = connect({ host: PEER_HOST, port, allowHalfOpen: true, noDelay: true })
    forward(dialled, onward)
    forward(onward, dialled)
  })
  await new Promise<void>((resolve) => server.unref().listen(0, PEER_HOST, resolve))
  return (server.address() as AddressInfo).port
}

/**
 * Raises a counter once, and returns the answer's body.
 * @throws Error if that fails, or takes longer than `limitMs`
 */
export async function raise(
  url: string,
  change: Change,
  counter: string,
  limitMs = 10_000
): Promise<string> {
  const answer = await fetch(url + change.path.replace('%s', counter), {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: change.body.replace('%s', counter),
    signal: AbortSignal.timeout(limitMs)
  })
  const body = await answer.text()
  if (!answer.ok) throw new Error(`${answer.url}: ${body}`)
  return body
}

export const FIRST_COUNTER = '0000'

/** Waits until each node has raised a counter. */
export async function untilServing(
  { urls, change }: Contender,
  className?: ClassName
): Promise<void> {
  for (const url of urls) await eventually(() => raise(url, change(className), FIRST_COUNTER))
}
