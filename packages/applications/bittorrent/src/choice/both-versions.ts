// Decides whether an HTTP answer may combine the two objects of a swarm, one for each IP version, if a tracker
// object keeps its peers. Such an object returns addresses as bytes, and three of IPv4 are as long as one of
// IPv6. So no single answer shows that the code assumes one version, but a sample swarm of each does.
import { isDeepStrictEqual } from 'node:util'
import { createSandbox, type Sandbox, type SandboxEvent, type Value } from '@halley/sandbox'
import { familyOf, ipBytes } from '../addresses.ts'
import { VIEW_PEERS } from '../swarm/limits.ts'
import { knownPeer, readView, recordOf } from '../swarm/record.ts'
import { LIMITS, type TrackerCode } from './tracker-object.ts'

const SAMPLE_IPS = ['192.0.2.1', '2001:db8::1']
const GET = { type: 'get', caller: { id: 'gateway', payload: { most: VIEW_PEERS } } } as const

/**
 * An object with `perClient` is never combined, because it would run several times for one client.
 * @param time milliseconds since 1970
 * @param onMistake is told if the code assumes one IP version
 */
export async function combinesVersions(
  { code, perClient }: TrackerCode,
  time: number,
  onMistake?: (why: string) => void
): Promise<boolean> {
  if (perClient) return false
  const sandbox = await createSandbox({ workers: 1, limits: LIMITS })
  const [four, six] = await Promise.all(SAMPLE_IPS.map((ip) => trySwarm(sandbox, code, ip, time))).finally(
    () => sandbox.close()
  )
  const isFixed = four!.offered.length > 0 && isDeepStrictEqual(four!.offered, six!.offered)
  // An answer that is malformed in both versions is another mistake, which fails each request by itself.
  if (!isFixed && four!.isWellFormed === six!.isWellFormed) return true
  onMistake?.(
    'its addresses have to be as long as this.bytes says. Until then, clients get no peers of another version'
  )
  return false
}

/** Announces two peers at one address, and reads the object after each. A run that fails shows no mistake. */
async function trySwarm(sandbox: Sandbox, code: string, ip: string, time: number) {
  const newsOf = (port: number) => {
    const peers = new Uint8Array(recordOf(knownPeer({ ip, port }, true), time, undefined))
    return { peers, gone: new Uint8Array(), completed: 0 }
  }
  const events: Omit<SandboxEvent, 'time' | 'seed'>[] = [
    { type: 'put' },
    GET,
    { type: 'update', incoming: { news: newsOf(6882) } },
    GET
  ]
  let state: Value = { bytes: ipBytes(ip).length, news: newsOf(6881) }
  let isWellFormed = true
  const offered: number[] = []
  for (const event of events) {
    const outcome = await sandbox.invoke({ code, state, event: { ...event, time, seed: 'sample' } })
    if (!outcome.ok || outcome.chain !== undefined) break
    state = outcome.state
    if (event.type !== 'get') continue
    const view = readView(outcome.reply, familyOf(ip))
    if (view === undefined) isWellFormed = false
    else offered.push(...[...view.seeds, ...view.leechers].flatMap(({ compact }) => [...compact]))
  }
  return { isWellFormed, offered }
}
