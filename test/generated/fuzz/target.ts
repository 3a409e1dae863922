// The node under test, as a process of its own, and the verdict on it: it stays up, logs no
// internal error, keeps its memory bounded, and still answers a put and a get.
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import * as http from 'node:http'
import * as https from 'node:https'
import { createInterface } from 'node:readline'
import { PassThrough } from 'node:stream'
import { text } from 'node:stream/consumers'
import { setTimeout } from 'node:timers/promises'
import { steadyMs } from '@halley/clock'
import type { Processes, Started } from '../../faults/force/processes.ts'
import type { Place } from './place.ts'

export interface Setup {
  readonly name: string
  readonly placement: 'xor' | 'ring'
  /** Whether the node has tokens, TLS and a secret. */
  readonly isGuarded: boolean
}

export const SETUPS: readonly Setup[] = [
  { name: 'open', placement: 'xor', isGuarded: false },
  { name: 'guarded', placement: 'ring', isGuarded: true }
]

export const SECRET = 'the secret of the fuzzed cluster'

export const TOKENS = {
  monitor: '1'.repeat(32),
  'call:seats': '5'.repeat(32),
  read: '2'.repeat(32),
  write: '3'.repeat(32),
  operate: '4'.repeat(32)
} as const

/**
 * The limit on the heap and buffers of the main thread, without garbage. A node with a sandbox
 * begins with 100 MB, and its caches may take as much again.
 */
const LIVE_MB = 200
/**
 * The limit on the whole process at its peak. What exceeds the live memory is garbage, V8's young
 * generation (134 MB), the sandbox's thread, and Node.js itself.
 */
const RESIDENT_MB = 700
/** How long a node may take to serve again on a busy machine. */
const RECOVERY_MS = 120_000
const LOG_LINES = 30
const COLLECTOR = new URL('./collector.js', import.meta.url)

/** What collector.js reports, in bytes. */
type Memory = Readonly<Record<'heap' | 'external' | 'resident' | 'peak', number>>

export interface Target extends Started {
  readonly setup: Setup
  readonly bittorrent?: { readonly mainline: readonly string[]; readonly tracker?: string }
  /** The certificate, if the node serves HTTPS. */
  readonly ca: Buffer | undefined
  /** Keeps the connections of the checks open. */
  readonly agent: http.Agent
  /** Rejects as soon as the node exits or logs an internal error. */
  readonly failed: Promise<never>
  /** The last lines of its log. */
  readonly log: readonly string[]
  /** Makes the node collect its garbage. */
  collect(): Promise<Memory>
}

/** The node has failed the test. */
export class Verdict extends Error {}

/** @param launcher the program; default: that of this checkout */
export async function startTarget(
  processes: Processes,
  setup: Setup,
  place: Place,
  flags: readonly string[],
  launcher: string | undefined
): Promise<Target> {
  const { name, placement, isGuarded } = setup
  const guards = isGuarded ? guard(processes, place) : { flags: ['--insecure'], ca: undefined }
  const { promise: failed, reject } = Promise.withResolvers<never>()
  failed.catch(() => {})
  const log: string[] = []
  const stderr = new PassThrough()
  const lines = createInterface({ input: stderr })
  lines.on('line', (line) => {
    if (line.startsWith('{"event":"collected"')) lines.emit('collected', JSON.parse(line).bytes)
    if (log.push(line.slice(0, 2_000)) > LOG_LINES) log.shift()
    if (isInternalError(line)) reject(new Verdict('the node logged an internal error'))
  })
  const started = await processes
    .start(
      name,
      [],
      [
        ...['--n', '3', '--r', '1', '--w', '1'],
        '--placement',
        placement,
        ...guards.flags,
        ...flags
      ],
      {
        listen: `/ip4/${place.host}/tcp/0`,
        http: `${place.host}:0`,
        within: ['env', `NODE_OPTIONS=--import=${COLLECTOR}`],
        onError: (part) => stderr.write(part),
        ...(launcher === undefined ? {} : { launcher })
      }
    )
    .catch(() => {
      throw new Verdict(`the node exited while it started:\n${log.join('\n')}`)
    })
  started.process.once('exit', () => reject(new Verdict('the node exited')))
  const agent = new (guards.ca === undefined ? http : https).Agent({ keepAlive: true })
  const collect = async (): Promise<Memory> => {
    started.process.kill('SIGUSR2')
    return (await once(lines, 'collected'))[0]
  }
  return { ...started, agent, setup, ca: guards.ca, failed, log, collect }
}

/** Every event of the log is a line of JSON. Other lines are stacks and the warnings of Node.js. */
function isInternalError(line: string): boolean {
  return (
    !line.startsWith('{') || /"event":"(fault|invariant-broken)"|could not be handled/.test(line)
  )
}

/** Writes the files of a guarded node. */
function guard(processes: Processes, { host }: Place): { flags: string[]; ca: Buffer } {
  const [tokens, secret, cert, key] = ['tokens', 'secret', 'cert.pem', 'key.pem'].map((name) =>
    processes.folderOf(name)
  ) as [string, string, string, string]
  const lines = Object.entries(TOKENS).map((entry) => entry.join(' '))
  writeFileSync(tokens, lines.join('\n'), { mode: 0o600 })
  writeFileSync(secret, SECRET, { mode: 0o600 })
  const flags = ['--tokens', tokens, '--secret-file', secret]
  const request = `req -x509 -newkey ed25519 -nodes -days 365 -subj /CN=fuzz -addext subjectAltName=IP:${host}`
  execFileSync('openssl', [...request.split(' '), '-keyout', key, '-out', cert], { stdio: 'pipe' })
  return { flags: [...flags, '--tls-cert', cert, '--tls-key', key], ca: readFileSync(cert) }
}

/** @throws Verdict unless the node stores a value and returns it */
export function checkService(node: Target, name: string): Promise<void> {
  // Each attempt has another key, because all homes of a key may be peers that have gone.
  return patiently('a put and a get', async (attempt) => {
    const key = `${name}-${attempt}`
    await ask(node, 'PUT', `/v1/objects/${key}`, JSON.stringify({ value: key }))
    const got = await ask(node, 'GET', `/v1/objects/${key}`)
    if (JSON.parse(got).value !== key)
      throw new Verdict(`a get of ${key} returned another value: ${got}`)
  })
}

/** Returns the node's memory, for the report. @throws Verdict if it takes too much */
export async function checkMemory(node: Target): Promise<string> {
  const bytes = await node.collect()
  const megabytes = (name: keyof Memory) => Math.round(bytes[name] / 1e6)
  const [live, peak] = [megabytes('heap') + megabytes('external'), megabytes('peak')]
  if (!(live <= LIVE_MB))
    throw new Verdict(`the node keeps ${live} MB alive; the limit is ${LIVE_MB}`)
  if (!(peak <= RESIDENT_MB))
    throw new Verdict(`the node had ${peak} MB resident; the limit is ${RESIDENT_MB}`)
  const metrics = await patiently('a get of the metrics', () => ask(node, 'GET', '/metrics'))
  const files = /^process_open_fds (.+)/m.exec(metrics)?.[1] ?? '?'
  return `${live} MB live (heap ${megabytes('heap')}), ${megabytes('resident')} MB resident (peak ${peak}), ${files} open files`
}

/** Resolves when the node has answered a health check. */
export async function checkPulse(node: Target): Promise<void> {
  await patiently('a health check', () => ask(node, 'GET', '/healthz'))
}

/**
 * Repeats requests until they succeed, since the node may still be busy with what the fuzzer has
 * sent.
 */
async function patiently<T>(what: string, attempt: (number: number) => Promise<T>): Promise<T> {
  const end = steadyMs() + RECOVERY_MS
  for (let number = 0; ; number++) {
    try {
      return await attempt(number)
    } catch (error) {
      if (error instanceof Verdict) throw error
      if (steadyMs() > end)
        throw new Verdict(`${what} failed for ${RECOVERY_MS / 1_000} s: ${error}`)
    }
    await setTimeout(100)
  }
}

async function ask(
  { http: url, ca, agent }: Target,
  method: string,
  path: string,
  body?: string
): Promise<string> {
  const headers = { authorization: `Bearer ${TOKENS.operate}`, 'content-type': 'application/json' }
  const options = { method, headers, ca, agent, signal: AbortSignal.timeout(RECOVERY_MS / 2) }
  const request = (ca === undefined ? http : https).request(url + path, options).end(body)
  const [response] = (await once(request, 'response')) as [http.IncomingMessage]
  const answer = await text(response)
  if (response.statusCode !== 200) throw new Error(answer)
  return answer
}
