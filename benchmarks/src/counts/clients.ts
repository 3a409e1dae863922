// The clients of the suite `counts`. They have a thread of their own, so their work is not counted. They call in rounds, and the nodes'
// thread stands still until all calls of a round are sent. The size of a batch therefore does not depend on the machine's speed.

import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads'
import { createPrng } from '@halley/model'
import type { Load } from '../counters/loads.ts'

interface Plan extends Load {
  readonly urls: readonly string[]
  /** Becomes 1 when a round is sent. */
  readonly isSent: Int32Array
}

export class Clients {
  readonly #isSent = new Int32Array(new SharedArrayBuffer(4))
  readonly #worker: Worker
  readonly #load: Load

  constructor(urls: readonly string[], load: Load) {
    const plan: Plan = { ...load, urls, isSent: this.#isSent }
    this.#worker = new Worker(new URL(import.meta.url), { workerData: plan })
    this.#load = load
  }

  /** Makes at least this many calls, and returns their number. @throws Error if one fails */
  async call(least: number): Promise<number> {
    const rounds = Math.ceil(least / this.#load.clients)
    for (let round = 0; round < rounds; round++) {
      Atomics.store(this.#isSent, 0, 0)
      this.#worker.postMessage(undefined)
      Atomics.wait(this.#isSent, 0, 0, 10_000)
      await once(this.#worker, 'message')
    }
    return rounds * this.#load.clients
  }

  async stop(): Promise<void> {
    await this.#worker.terminate()
  }
}

async function serve({ urls, clients, counters, className = 'counter', isSent }: Plan): Promise<void> {
  const connected = Array.from({ length: clients }, async (_, at) => {
    const { hostname, port } = new URL(urls[at % urls.length] as string)
    const socket = connect({ host: hostname, port: Number(port), noDelay: true }).setEncoding('latin1')
    await once(socket, 'connect')
    return socket
  })
  const sockets = await Promise.all(connected)
  const prng = createPrng('clients')
  const call = async (socket: Socket): Promise<void> => {
    const path = `/v1/classes/${className}/${String(prng.below(counters)).padStart(4, '0')}/add`
    const headers = 'host: 127.0.0.1\r\ncontent-type: application/json\r\ncontent-length: 2'
    socket.write(`POST ${path} HTTP/1.1\r\n${headers}\r\n\r\n[]`)
    let answer = ''
    while (!answer.trimEnd().endsWith('}')) answer += (await once(socket, 'data'))[0]
    if (!answer.startsWith('HTTP/1.1 200')) throw new Error(answer)
  }
  parentPort?.on('message', async () => {
    const answers = sockets.map(call)
    Atomics.store(isSent, 0, 1)
    Atomics.notify(isSent, 0)
    await Promise.all(answers)
    parentPort?.postMessage(undefined)
  })
}

if (!isMainThread) await serve(workerData)
