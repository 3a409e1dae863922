// Starts real nodes on the data folders of one network in an archive of 0.4.0 or later.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { proveOwner } from '@halley/classes'
import { Processes } from '../../faults/force/processes.ts'
import { classCode } from '../../support/class-code.ts'
import { eventually } from '../../support/wait.ts'
import { unpack, withShiftedClock } from './archive.ts'
import { connect, NODES, type Received, readJson, startShop, startStored } from './nodes.ts'

export type Stored<Expected> = Awaited<
  ReturnType<typeof openStored<Expected & { readonly openAt: number }>>
>

/**
 * Unpacks the archive, and starts the nodes that `first` names. Their clocks are shifted to a few
 * minutes after the archive's nodes ended.
 * @param senders the classes that may reach the destination `shop`
 */
export async function openStored<Expected extends { readonly openAt: number }>(
  t: TestContext,
  commit: string,
  name: string,
  senders: readonly string[],
  first = NODES
) {
  const processes = await Processes.create()
  t.after(() => processes.close())
  const folder = unpack(t, commit)
  const expected: Expected = readJson(folder, 'expected.json').networks[name]
  const shiftMs = expected.openAt - Date.now()
  const { webhooks, received } = await startShop(t, folder, senders)
  const start = (node: string) =>
    startStored(processes, join(folder, name, node), webhooks, withShiftedClock(shiftMs))
  const nodes = await Promise.all(first.map(start))
  const connection = connect(t, nodes, readJson(folder, name, 'client.json').token)
  const text = (path: string) => readFileSync(join(folder, path), 'utf8')

  /** Deploys a bundle, at `open` with the key of the owner. */
  const deploy = (className: string, body: string) =>
    eventually(() => {
      const proof = name === 'open' && {
        'halley-owner': proveOwner(text('open/owner.pem'), Date.now() + shiftMs)
      }
      const headers = { 'content-type': 'text/javascript', ...proof }
      return connection.ask<{ owner?: string }>(`/v1/classes/${className}`, {
        method: 'PUT',
        headers,
        body
      })
    })
  /**
   * Compiles edition 3 of a class with today's compiler, and deploys it.
   * @param more further source
   */
  const upgrade = async (className: string, more = '') =>
    deploy(className, await classCode(text(`sources/3/${className}.ts`) + more))
  /** What `show()` of an instance returns. */
  const show = <Shown>(className: string, id: string) =>
    connection.client.object<{ show(): Shown }>(className, id).show()
  /** The requests that the destination has received at this path. */
  const requestsTo = (wanted: unknown): Received[] =>
    received
      .filter(({ path }) => path === wanted)
      .map(({ path, key, body }) => ({ path, key, body }))
  return {
    ...connection,
    processes,
    nodes,
    shiftMs,
    start,
    folder,
    expected,
    text,
    deploy,
    upgrade,
    show,
    requestsTo
  }
}

/** Runs a command against the network. */
export function halley({ processes, options }: Stored<unknown>, ...words: string[]) {
  return processes.run(
    ...words,
    '--node',
    options.nodes[0]!,
    ...(options.token ? ['--token', options.token] : [])
  )
}
