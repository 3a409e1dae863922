// Real nodes on the data folders of an archive, the destination of their webhooks, and the ways to
// talk to them.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { basename, join } from 'node:path'
import { json } from 'node:stream/consumers'
import type { TestContext } from 'node:test'
import { createClient } from '@halley/client'
import type { Inspection } from 'halley'
import { Processes, type Started } from '../../faults/force/processes.ts'
import { LAUNCHER } from '../../support/program.ts'
import { eventually, until } from '../../support/wait.ts'
import { PENDING_MS, startShifted, withShiftedClock } from './archive.ts'

export const NODES = ['node-1', 'node-2', 'node-3']

/** A request that has reached the destination `shop`. */
export interface Received {
  readonly path: unknown
  readonly key: unknown
  readonly run?: unknown
  readonly body: unknown
}

export const readJson = (...path: string[]) => JSON.parse(readFileSync(join(...path), 'utf8'))

/** @param folder has the node's node.json and data */
export function startStored(
  processes: Processes,
  folder: string,
  flags: readonly string[],
  within: readonly string[]
): Promise<Started> {
  const [name, config] = [basename(folder), join(folder, 'node.json')]
  // TLS is left out, because its certificates expire by the real clock.
  const { 'tls-cert': _cert, 'tls-key': _key, ...settings } = readJson(config)
  writeFileSync(config, JSON.stringify(settings))
  renameSync(join(folder, 'data'), processes.folderOf(name))
  const [listen, ...further] = settings.listen
  const listens = further.flatMap((address: string) => ['--listen', address])
  // The nodes remember each other at these ports, which another test or an outgoing connection may
  // have for a while.
  const start = () =>
    processes.start(name, [], ['--config', config, '--moved', ...listens, ...flags], {
      listen,
      within
    })
  return until(() => start().catch(unlessPortInUse), `${settings.listen} to be free`, PENDING_MS)
}

function unlessPortInUse(error: Error): undefined {
  if (!error.message.includes('PORT_IN_USE')) throw error
}

/**
 * Starts the destination `shop` for these classes. Returns the flags that name it, and a list of
 * what it receives.
 */
export async function startShop(t: TestContext, folder: string, classes: readonly string[]) {
  const received: Received[] = []
  const shop = createServer(async (request, response) => {
    const { url: path, headers } = request
    const body = await json(request)
    received.push({ path, key: headers['idempotency-key'], run: headers['x-run'] ?? null, body })
    response.setHeader('content-type', 'application/json').end(JSON.stringify({ at: path }))
  }).listen(0, '127.0.0.1')
  t.after(() => shop.close().closeAllConnections())
  await once(shop, 'listening')
  const url = `http://127.0.0.1:${(shop.address() as AddressInfo).port}/`
  const file = join(folder, 'webhooks.json')
  writeFileSync(file, JSON.stringify({ shop: { url, alias: 'https://pay.example/', classes } }))
  return { webhooks: ['--webhooks', file], received }
}

export function connect(t: TestContext, nodes: readonly Started[], token?: string) {
  const urls = nodes.map(({ http }) => http)
  const options = { nodes: urls, timeoutMs: PENDING_MS, ...(token && { token }) }
  const client = createClient(options)
  t.after(() => client.close())
  /** Sends a request to the first node, and throws if it fails. */
  const ask = async <Body>(path: string, init: RequestInit = {}): Promise<Body> => {
    const headers = {
      ...(token && { authorization: `Bearer ${token}` }),
      ...(init.body && { 'content-type': 'application/json' }),
      ...init.headers
    }
    const answer = await fetch(urls[0] + path, { ...init, headers })
    if (!answer.ok) throw new Error(`${path}: ${await answer.text()}`)
    return (await answer.json()) as Body
  }
  /** Waits until all Raft groups serve, and returns their number. */
  const servingGroups = () =>
    eventually(async () => {
      const { groups } = await ask<{ groups: { state: string }[] }>('/v1/groups')
      assert.deepEqual([...new Set(groups.map(({ state }) => state))], ['serving'])
      return groups.length
    }, PENDING_MS)
  return { options, client, ask, servingGroups }
}

type Connection = ReturnType<typeof connect>

/** The answer of the HTTP API, which gives each version a name. */
interface Inspected {
  readonly versions: readonly (Inspection['versions'][number] & { readonly version: string })[]
  readonly replicas: readonly { readonly versions?: readonly string[] }[]
  readonly quorum: { readonly n: number }
}

/**
 * Returns the versions of an always-writable object, and throws unless all homes have the same
 * ones.
 */
export async function settled(
  { ask }: Pick<Connection, 'ask'>,
  key: string
): Promise<Inspected['versions']> {
  const path = `/v1/objects/${encodeURIComponent(key)}/inspect`
  const { versions, replicas, quorum } = await ask<Inspected>(path)
  const wanted = versions.map(({ version }) => version).sort()
  const held = replicas.map((replica) => replica.versions?.toSorted())
  assert.deepEqual({ key, held }, { key, held: Array(quorum.n).fill(wanted) })
  return versions
}

/** Starts a cluster of one empty node. */
export async function startEmpty(t: TestContext, shiftMs: number, further: readonly string[]) {
  const processes = await Processes.create()
  t.after(() => processes.close())
  const flags = ['--n', '1', '--r', '1', '--w', '1', '--groups', '1', ...further]
  return processes.start('empty', [], flags, { within: withShiftedClock(shiftMs) })
}

/** Restores a backup or an export in a cluster of one empty node. */
export async function restoreInEmpty(
  t: TestContext,
  shiftMs: number,
  path: string,
  ...further: string[]
) {
  const node = await startEmpty(t, shiftMs, further)
  await startShifted(
    t,
    shiftMs,
    LAUNCHER,
    'restore',
    path,
    '--no-save',
    '--node',
    node.http
  ).succeeds()
  return { ...connect(t, [node]), nodes: [node] }
}
