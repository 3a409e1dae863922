// The heavy visitor of the suite `shares`. It runs in a worker thread, so that it does not delay
// the measurement of the others.
import { generateKeyPairSync, sign } from 'node:crypto'
import { once } from 'node:events'
import { get, type IncomingMessage } from 'node:http'
import { setTimeout } from 'node:timers/promises'
import { parentPort, workerData } from 'node:worker_threads'
import { signedText } from '@halley/model'
import { httpClient } from '../systems/program.ts'

export const TOKENS = { page: 'p'.repeat(32), owned: 'w'.repeat(32) }

export const SEATS = `export default class Seats {
  booked = 0
  isFree(seat) { return seat >= this.booked }
  book(seat) { return (this.booked += 1) }
  search(length) { const text = 'ab'.repeat(length); for (let at = 0; at < 100; at++) text.indexOf('c'); return this.booked >= 0 }
}`

export const FLOODS = {
  wrong: 'wrong arguments: 10,000 objects',
  slow: 'calls that compute until their limit',
  owned: 'owned puts with 1,200 signatures',
  watches: 'watches of a slow method, and writes',
  medium: 'the largest arguments that count as light',
  small: 'ordinary calls'
}

export type Flood = keyof typeof FLOODS

export const IN_FLIGHT = 32

export interface Tally {
  taken: number
  refused: number
}

export function headersOf(address: string, token = TOKENS.page): Record<string, string> {
  return {
    authorization: `Bearer ${token}`,
    'content-type': 'application/json',
    'x-forwarded-for': address
  }
}

/**
 * A list of objects whose properties all have different names, which is the most expensive input.
 */
function objects(length: number): object[] {
  return Array.from({ length }, (_, at) => ({ [at.toString(36)]: 0 }))
}

/** A put by an owner that was made up for it, so that no node has checked its signatures before. */
function ownedPut(): { readonly path: string; readonly body: string } {
  const { publicKey, privateKey } = generateKeyPairSync('ed25519')
  const author = publicKey.export({ format: 'jwk' }).x as string
  const entries = Array.from({ length: 1_200 }, (_, at) => {
    const entry = { author, name: String(at), seq: 1, kind: 'value', body: '0' } as const
    const text = Buffer.from(signedText(`${author}/list`, entry))
    return { ...entry, signature: sign(null, text, privateKey).toString('base64url') }
  })
  return { path: `/v1/owned/${author}%2Flist`, body: JSON.stringify({ entries }) }
}

/** Begins a flood. Returns a function that ends it. */
function begin(url: string, flood: Flood): () => Promise<Tally> {
  const address = `10.2.0.${Object.keys(FLOODS).indexOf(flood)}`
  const [client, stopped, tally] = [
    httpClient(url),
    new AbortController(),
    { taken: 0, refused: 0 }
  ]
  const call = (method: string, args: readonly unknown[]) => {
    const body = JSON.stringify(args)
    return async (at: number) =>
      (await client.ask('POST', `/v1/classes/seats/own-${at}/${method}`, body, headersOf(address)))
        .status
  }
  const watch = async (at: number): Promise<number> => {
    const path = `/v1/classes/seats/own-0/search?args=[${4_000 + at}]`
    const asked = get(url + path, { headers: headersOf(address), signal: stopped.signal })
    const [answer] = (await once(asked, 'response')) as [IncomingMessage]
    await once(answer.resume(), 'end')
    return answer.statusCode as number
  }
  const puts = flood === 'owned' ? Array.from({ length: 8 }, ownedPut) : []
  const book = call('book', [1])
  const send = {
    wrong: call('isFree', [1, objects(10_000)]),
    slow: call('search', [10_000]),
    owned: async () => {
      const { path, body } = puts[tally.taken % puts.length] as (typeof puts)[number]
      return (await client.ask('PUT', path, body, headersOf(address, TOKENS.owned))).status
    },
    watches: (at: number) => (at === 0 ? setTimeout(20).then(() => book(0)) : watch(at)),
    medium: call('isFree', [objects(380)]),
    small: call('isFree', [1])
  }[flood]
  const loops = Array.from({ length: IN_FLIGHT }, async (_, at) => {
    try {
      while (!stopped.signal.aborted) tally[(await send(at)) === 429 ? 'refused' : 'taken']++
    } catch (error) {
      if (!stopped.signal.aborted) throw error
    }
  })
  return async () => {
    stopped.abort()
    client.close()
    await Promise.all(loops)
    return tally
  }
}

let end: (() => Promise<Tally>) | undefined
if (workerData?.url !== undefined)
  parentPort?.on('message', async (order: Flood | 'stop') => {
    if (order !== 'stop') end = begin(workerData.url, order)
    parentPort?.postMessage(order === 'stop' ? await end?.() : 'begun')
  })
