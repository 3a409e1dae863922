// Clients for the suite `compare`. They load a contender for a fraction of a second at a time,
// which wrk cannot do. They keep their connections until the nodes end.
import { createPrng } from '@halley/basics'
import { repeatFor } from '../requests.ts'
import { type HttpConnection, openHttp } from '../systems/http-connection.ts'
import type { Contender } from './contender.ts'
import type { Load } from './loads.ts'

/** Keeps calling for this long, and returns the number of calls. @throws Error if one fails */
type CallFor = (ms: number) => Promise<number>

/** The clients are spread over all nodes. A single client visits them in turn. */
export async function connectClients({ urls, change }: Contender, load: Load): Promise<CallFor> {
  const connections = await Promise.all(
    Array.from({ length: Math.max(load.clients, urls.length) }, (_, at) =>
      openHttp(urls[at % urls.length] as string)
    )
  )
  const { path, body } = change(load.className)
  const [args, prng] = [JSON.parse(body), createPrng('clients')]
  const call = async (): Promise<void> => {
    const connection = connections.shift() as HttpConnection
    const counter = String(prng.below(load.counters)).padStart(4, '0')
    const answer = await connection.ask('POST', path.replace('%s', counter), args)
    connections.push(connection)
    if (answer.status !== 200) throw new Error(answer.body)
  }
  return (ms) => repeatFor(ms, load.clients, call)
}
