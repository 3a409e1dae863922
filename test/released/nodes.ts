// Real nodes on the data folders of an archive, the destination of their webhooks, and the ways to talk to them.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { basename, join } from 'node:path'
import { json } from 'node:stream/consumers'
import type { TestContext } from 'node:test'
import { pathToFileURL } from 'node:url'
import { type Client, type ClientOptions, createClient } from '@halley/client'
import type { Processes, Started } from '../force/processes.ts'
import { eventually, until } from '../support/wait.ts'
import { PENDING_MS } from './archive.ts'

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
  // The nodes remember each other at these ports, which another test or an outgoing connection may have for a while.
  const start = () =>
    processes.start(name, [], ['--config', config, '--moved', ...listens, ...flags], { listen, within })
  return until(() => start().catch(unlessPortInUse), `${settings.listen} to be free`, PENDING_MS)
}

function unlessPortInUse(error: Error): undefined {
  if (!error.message.includes('PORT_IN_USE')) throw error
}

/** Starts the destination `shop` for these classes. Returns the flags that name it, and a list of what it receives. */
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

/** The client that the release of an unpacked archive has bundled. */
export async function releasedClient(
  t: TestContext,
  folder: string,
  options: ClientOptions
): Promise<Client> {
  const bundle = pathToFileURL(join(folder, 'compiled/client.mjs')).href
  const client = ((await import(bundle)) as typeof import('@halley/client')).createClient(options)
  t.after(() => client.close())
  return client
}
