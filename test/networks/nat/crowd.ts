// Runs several nodes at one machine for lookups.ts, and prints one line of JSON when its job is
// done.
import type { CreateNodeOptions } from 'halley'
import { eventually } from '../../support/wait.ts'

export interface Job {
  /**
   * `store`: start nodes that stay. `put`: the same, and each puts a key. `visit`: each node gets
   * one of those keys, and stops.
   */
  readonly does: 'store' | 'put' | 'visit'
  readonly nodes: number
  readonly options: CreateNodeOptions
  /** The module to import Halley from: `halley`, or the entry of another checkout. */
  readonly from: string
}

export interface Done {
  readonly addresses: string[]
  /** `idle`: the nodes that the visitor has found without a connection. */
  readonly gets: {
    readonly ms: number
    readonly dials: number
    readonly idle: number
    readonly value: unknown
  }[]
}

const { does, nodes, options, from } = JSON.parse(process.argv[2]!) as Job
const { createNode } = (await import(from)) as typeof import('halley')
const done: Done = { addresses: [...(options.bootstrap ?? [])], gets: [] }
for (let at = 0; at < nodes; at++) {
  const node = await createNode({
    ...options,
    bootstrap: [...done.addresses],
    visitor: does === 'visit'
  })
  if (done.addresses.length === 0) done.addresses.push(...node.addresses())
  if (does === 'put') await eventually(() => node.put(`key ${at}`, { value: at }))
  if (does !== 'visit') continue
  const [begun, before] = [performance.now(), node.libp2p.getConnections().length]
  const value = await node.get(`key ${at}`).then(({ value }) => value, String)
  const [ms, dials] = [performance.now() - begun, node.libp2p.getConnections().length - before]
  done.gets.push({ ms, dials, idle: node.peers().filter(({ idle }) => idle).length, value })
  await node.stop()
}
console.log(JSON.stringify(done))
