// Measures how soon a class serves again after all five nodes were killed, three times in a row. The nodes keep their ports.
import { setTimeout } from 'node:timers/promises'
import { createClient } from '../../../packages/client/src/index.ts'
import { acquainted, Processes, type Started } from '../../../test/force/processes.ts'
import { type Counter, counterCode } from '../../../test/support/class-code.ts'
import { freePort } from '../../../test/support/program.ts'
import { eventually } from '../../../test/support/wait.ts'
import { count, figure, table } from '../figures.ts'

/** Outgoing sockets are not bound to this address. So a node's ports stay free while the node is down. */
const HOST = '127.0.0.2'
const DOWN_MS = [4_000, 1_000, 4_000]
const UP_MS = 4_000
/** Through each node. Together they almost surely reach every group. */
const CALLS = 12

/** The longest times from the start of the last node until a call was answered, by placement. */
export type RestartsResult = Record<string, { readonly httpMs: number; readonly clientMs: number }>

export async function bench(_input?: string, isShort = false): Promise<RestartsResult> {
  if (isShort) return { xor: await measure('xor', DOWN_MS.slice(0, 1)) }
  return { xor: await measure('xor', DOWN_MS), ring: await measure('ring', DOWN_MS) }
}

async function measure(placement: string, downMs: readonly number[]): Promise<RestartsResult[string]> {
  const processes = await Processes.create()
  const places: { listen: string; http: string }[] = []
  while (places.length < 5)
    places.push({
      listen: `/ip4/${HOST}/tcp/${await freePort(HOST)}`,
      http: `${HOST}:${await freePort(HOST)}`
    })
  const urls = places.map(({ http }) => `http://${http}`)
  const clients = urls.map((nodes) => createClient({ nodes, timeoutMs: 60_000 }))
  const start = (at: number, first?: Started): Promise<Started> =>
    processes.start(`node${at}`, at === 0 ? [] : first?.addresses, ['--placement', placement], places[at])
  const callAll = (): Promise<unknown> =>
    Promise.all(
      urls.flatMap((url, at) =>
        Array.from({ length: CALLS }, (_, call) =>
          send('POST', `${url}/v1/classes/counter/${at}-${call}/add`, [])
        )
      )
    )
  try {
    const first = await start(0)
    let nodes = [first, ...(await Promise.all([1, 2, 3, 4].map((at) => start(at, first))))]
    await acquainted(nodes)
    await send('PUT', `${urls[0]}/v1/classes/counter`, { code: await counterCode(1) })
    await callAll()
    let [httpMs, clientMs] = [0, 0]
    for (const ms of downMs) {
      await setTimeout(UP_MS)
      await processes.kill(...nodes)
      const waiting = Promise.all(clients.map((client) => client.object<Counter>('counter', 'c').add()))
      const clientsServed = waiting.then(() => performance.now())
      await setTimeout(ms)
      nodes = await Promise.all(places.map((_, at) => start(at, first)))
      const startedAt = performance.now()
      await callAll()
      httpMs = Math.max(httpMs, performance.now() - startedAt)
      clientMs = Math.max(clientMs, (await clientsServed) - startedAt)
    }
    return { httpMs: figure(httpMs), clientMs: figure(clientMs) }
  } finally {
    for (const client of clients) client.close()
    await processes.close()
  }
}

function send(method: string, url: string, body: object): Promise<void> {
  return eventually(async () => {
    const headers = { 'content-type': 'application/json' }
    const answer = await fetch(url, { method, headers, body: JSON.stringify(body) })
    const text = await answer.text()
    if (!answer.ok) throw new Error(`${method} ${url}: ${text}`)
  })
}

export function show(result: RestartsResult): string {
  return [
    'All five nodes are killed three times, for 1 to 4 s. The times run from their start until the last call of a class is answered. Each client knows one node, and has waited since the kill.',
    table(
      ['service resumes, at worst', 'over HTTP', 'through the client', 'target'],
      Object.entries(result).map(([placement, { httpMs, clientMs }]) => [
        `\`--placement ${placement}\``,
        `${count(httpMs)} ms`,
        `${count(clientMs)} ms`,
        '3,000 ms'
      ])
    )
  ].join('\n\n')
}
