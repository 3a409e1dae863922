// Starts real nodes for the archive of be430ab1 (0.3.0): on the data folders of one of its clusters, or empty, for its backups.
import { once } from 'node:events'
import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import type { TestContext } from 'node:test'
import { createClient, type RunStatus } from '@halley/client'
import { fromJson, type Value } from '@halley/model'
import { Processes, type Started } from '../force/processes.ts'
import { freePorts } from '../support/program.ts'
import { until } from '../support/wait.ts'
import { PENDING_MS, type Placement, unpack, withShiftedClock } from './archive.ts'

interface Expected {
  readonly values: Record<string, Value>
  readonly words: { readonly word: string; readonly count: number }
  readonly document: number
  readonly migration: number
  readonly networks: Record<Placement, ExpectedOfNetwork>
}

interface ExpectedOfNetwork {
  readonly groups: number
  readonly openAt: number
  readonly lots: Record<string, { readonly tags: ReadonlySet<string> }>
  readonly queries: readonly { readonly name: string; readonly args: Value[]; readonly value: Value }[]
  readonly likes: Value
  readonly runs: Record<string, { readonly status: RunStatus; readonly request?: Received }>
  readonly failedWebhook: Received
  readonly releases: readonly Value[]
  readonly receipts: readonly Receipt[]
  readonly connections: readonly string[]
}

interface Receipt {
  readonly path: string
  readonly args: readonly number[]
  readonly key: string
  readonly elapsed: string
  readonly value: number
  readonly revision: number
}

/** A request that has reached the destination `shop`. */
interface Received {
  readonly path: unknown
  readonly key: unknown
  readonly run: unknown
  readonly body: unknown
}

export type Cluster = Awaited<ReturnType<typeof openCluster>>

/**
 * Unpacks the archive, and starts nodes a few minutes after the cluster has ended, by their clocks.
 * @param nodes `stored` are the cluster's own three, and `empty` is a single new one
 */
export async function openCluster(t: TestContext, placement: Placement, nodes: 'stored' | 'empty') {
  const processes = await Processes.create()
  t.after(() => processes.close())
  const folder = unpack(t, 'be430ab1')
  const read = (...path: string[]) => JSON.parse(readFileSync(join(folder, ...path), 'utf8'))
  const { networks, ...common } = fromJson(read('expected.json')) as unknown as Expected
  const expected = { ...common, ...networks[placement] }
  const { token } = read(placement, 'client.json') as { token: string }
  const within = withShiftedClock(expected.openAt - Date.now())
  const { webhooks, received } = await startShop(t, folder)
  const pagePort = await freePorts(3)

  const startStored = (name: string, at: number): Promise<Started> => {
    // TLS is left out, because its certificates expire by the real clock.
    const { 'tls-cert': _cert, 'tls-key': _key, ...settings } = read(placement, name, 'node.json')
    const config = join(folder, placement, name, 'node.json')
    writeFileSync(config, JSON.stringify(settings))
    renameSync(join(folder, placement, name, 'data'), processes.folderOf(name))
    const flags = ['--config', config, '--moved', ...webhooks, '--http-page', `127.0.0.1:${pagePort + at}`]
    // The nodes remember each other at these ports, which the system may have lent to an outgoing connection for a minute.
    const start = () => processes.start(name, [], flags, { listen: settings.listen[0], within })
    return until(() => start().catch(unlessPortInUse), `${settings.listen} to be free`, PENDING_MS)
  }
  const startEmpty = (): Promise<Started> => {
    const secret = ['--secret-file', join(folder, placement, 'node-1/secret')]
    const tokens = ['--tokens', join(folder, placement, 'node-1/tokens')]
    const page = ['--http-page', `127.0.0.1:${pagePort}`]
    const flags = ['--n', '1', '--r', '1', '--w', '1', ...secret, ...tokens, ...webhooks, ...page]
    return processes.start('empty', [], flags, { within })
  }
  const started = await Promise.all(
    nodes === 'stored' ? ['node-1', 'node-2', 'node-3'].map(startStored) : [startEmpty()]
  )
  const urls = started.map(({ http }) => http)
  const ask = async <Body>(path: string, init: RequestInit = {}): Promise<Body> => {
    const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json', ...init.headers }
    const answer = await fetch(urls[0] + path, { ...init, headers })
    if (!answer.ok) throw new Error(`${path}: ${await answer.text()}`)
    return (await answer.json()) as Body
  }
  /** Runs a command against the first node, and throws if it fails. */
  const halley = async (...words: string[]): Promise<void> => {
    const { code, out, err } = await processes.run(...words, '--node', urls[0]!, '--token', token)
    if (code !== 0) throw new Error(`halley ${words.join(' ')} ended with ${code}: ${out}${err}`)
  }
  const options = { nodes: urls, token, timeoutMs: PENDING_MS }
  const client = createClient(options)
  t.after(() => client.close())
  return { folder, expected, received, options, client, ask, halley, page: `http://127.0.0.1:${pagePort}` }
}

function unlessPortInUse(error: Error): undefined {
  if (!error.message.includes('PORT_IN_USE')) throw error
}

/** Starts the destination `shop`. Returns the flags that name it, and a list of what it receives. */
async function startShop(t: TestContext, folder: string) {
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
  const destination = { url, alias: 'https://pay.example/', classes: ['till', 'journey'] }
  writeFileSync(file, JSON.stringify({ shop: destination }))
  return { webhooks: ['--webhooks', file], received }
}
