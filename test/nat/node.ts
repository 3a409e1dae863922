// A Halley node that a test drives: it gets one request in each line of standard input, and answers in lines of standard output.
import { createInterface } from 'node:readline'
import { type CreateNodeOptions, createNode } from 'halley'

export interface Request {
  readonly number: number
  readonly call: 'put' | 'get' | 'status' | 'peers' | 'stop'
  readonly key?: string
  readonly isOrdered?: boolean
  readonly put?: { readonly value?: string; readonly code?: string }
}

export interface Answer {
  readonly number: number
  readonly result?: unknown
  readonly error?: string
}

const say = (message: object): void => void process.stdout.write(`${JSON.stringify(message)}\n`)

const node = await createNode(JSON.parse(process.argv[2] ?? '{}') as CreateNodeOptions)
say({ id: node.id, addresses: node.addresses() })

for await (const line of createInterface({ input: process.stdin })) void answer(JSON.parse(line))
await node.stop()

async function answer({ number, call, key = '', isOrdered, put = {} }: Request): Promise<void> {
  const objects = isOrdered ? node.ordered : node
  const calls = {
    put: () => objects.put(key, put),
    get: () => objects.get(key),
    status: () => node.status(),
    peers: () => node.peers(),
    stop: () => node.stop()
  }
  try {
    say({ number, result: (await calls[call]()) ?? null })
  } catch (error) {
    say({ number, error: `${(error as { code?: string }).code}: ${(error as Error).message}` })
  }
}
