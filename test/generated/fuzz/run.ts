// Fuzzes one node, in rounds. In a round all protocols talk at the same time, because some make the
// node ask questions in others.
import { setImmediate, setTimeout } from 'node:timers/promises'
import { inspect } from 'node:util'
import { steadyMs } from '@halley/clock'
import { MEETING_MS } from '@halley/model'
import { Processes } from '../../faults/force/processes.ts'
import { addressOf, Peers } from './peers.ts'
import { datagram } from './protocols/datagram.ts'
import { dialBack } from './protocols/dial-back.ts'
import { greeting } from './protocols/greeting.ts'
import { http } from './protocols/http.ts'
import { libp2p } from './protocols/libp2p.ts'
import { mainline } from './protocols/mainline.ts'
import { node } from './protocols/node.ts'
import { punch } from './protocols/punch.ts'
import { relay } from './protocols/relay.ts'
import { tracker } from './protocols/tracker.ts'
import { upnp } from './protocols/upnp.ts'
import { websocket } from './protocols/websocket.ts'
import type { Prepare, Protocol, Session } from './session.ts'
import {
  checkMemory,
  checkPulse,
  checkService,
  startTarget,
  type Target,
  Verdict
} from './target.ts'

export const PROTOCOLS: Readonly<Record<string, Prepare>> = {
  http,
  websocket,
  node,
  greeting,
  libp2p,
  relay,
  'dial-back': dialBack,
  punch,
  datagram,
  upnp,
  tracker,
  mainline
}

export interface Plan {
  /**
   * The run lasts for this time, and beyond it until every coverage mark (`Protocol.marks`) is
   * reached.
   */
  readonly ms: number
  readonly launcher: string | undefined
  say(line: string): void
}

/** The most concurrent conversations of one protocol. */
const AT_ONCE = 8
/** Rounds after the planned time in which the missing marks have to be reached. */
const EXTRA_ROUNDS = 60
const BEAT_MS = 30
const CHECK_MS = 60_000

/** Resolves to whether the node has passed. */
export async function fuzz(session: Session, plan: Plan): Promise<boolean> {
  const { setup, place, seed } = session
  const say = (line: string) => plan.say(`${setup.name}: ${line}`)
  const [processes, peers] = await Promise.all([Processes.create(), Peers.create(session)])
  let target: Target | undefined
  try {
    const protocols = new Map<string, Protocol>()
    for (const name of session.protocols)
      protocols.set(name, await PROTOCOLS[name]!(session, peers))
    const flags = [...protocols.values()].flatMap((protocol) => protocol.flags ?? [])
    const bootstrap = ['--bootstrap', addressOf(peers.members[0]!)]
    target = await startTarget(processes, setup, place, [...bootstrap, ...flags], plan.launcher)
    await Promise.race([
      rounds(session, protocols, peers, target, { ...plan, say }),
      pulse(session, target),
      target.failed,
      session.failed
    ])
    for (const name of protocols.keys()) say(summary(session, name))
    return true
  } catch (error) {
    // Other errors are answers that the fuzzer cannot read, or its own bugs.
    const reason = error instanceof Verdict ? error.message : inspect(error)
    const messages = session.lastMessages()
    // The stack of a crash is still on its way.
    await setTimeout(1_000)
    const code = target?.process.exitCode ?? target?.process.signalCode ?? undefined
    const details = [
      'the last messages:',
      ...messages,
      'the end of the log:',
      ...(target?.log ?? [])
    ]
    say(details.join('\n  '))
    say(
      `FAILED with seed ${seed} in round ${session.round}: ${code === undefined ? reason : `the node exited with ${code}`}`
    )
    return false
  } finally {
    await processes.close()
  }
}

async function rounds(
  session: Session,
  protocols: ReadonlyMap<string, Protocol>,
  peers: Peers,
  target: Target,
  { ms, say }: Plan
): Promise<void> {
  const start = steadyMs()
  let checked = start
  const check = async (): Promise<void> => {
    await peers.whileAway(() => checkService(target, `check-${session.round}`))
    const messages = [...session.sent.values()].reduce((sum, count) => sum + count, 0)
    const memory = await checkMemory(target)
    checked = steadyMs()
    say(
      `${Math.round((checked - start) / 1_000)} s, ${session.round} rounds, ${messages} messages, ${memory}`
    )
  }
  const missing = () =>
    [...protocols].flatMap(([name, { marks, helper = name }]) =>
      marks
        .filter((mark) => !session.reached.get(name)?.has(mark))
        .map((mark) => ({ name, helper, mark }))
    )
  const play = async (isWanted: (name: string) => boolean): Promise<void> => {
    await round(session, protocols, isWanted, target, start + ms)
    session.round++
    if (steadyMs() - checked > CHECK_MS) await check()
  }
  do await play(() => true)
  while (steadyMs() - start < ms)
  for (let extra = 0; missing().length > 0;) {
    // Extra rounds count only after `MEETING_MS`. The fuzzer's members name nodes that do not
    // exist. While the node waits for those, it treats no key as free, so its tracker only reports
    // errors.
    if (steadyMs() - start > MEETING_MS) extra++
    const listed = missing().map(({ name, mark }) => `${name} (${mark})`)
    if (extra > EXTRA_ROUNDS) throw new Verdict(`the fuzzer never reached ${listed.join(', ')}`)
    await play((one) => missing().some(({ name, helper }) => one === name || one === helper))
  }
  await check()
}

/** Rejects if the node hangs. It never resolves, because that would end the run as passed. */
async function pulse(session: Session, target: Target): Promise<never> {
  for (;;) {
    await checkPulse(target)
    session.beat()
    await setTimeout(BEAT_MS)
  }
}

/**
 * Runs one round: each wanted protocol has its number of turns. Before the time `end`, quick
 * protocols take further turns until the slow ones have finished.
 */
async function round(
  session: Session,
  protocols: ReadonlyMap<string, Protocol>,
  isWanted: (name: string) => boolean,
  target: Target,
  end: number
): Promise<void> {
  let owed = [...protocols.values()].reduce((sum, { turns }) => sum + turns, 0)
  const workers = [...protocols].flatMap(([name, protocol]) => {
    let begun = 0
    return Array.from({ length: Math.min(AT_ONCE, Math.ceil(protocol.turns / 2)) }, async () => {
      while (isWanted(name) && (begun < protocol.turns || (owed > 0 && steadyMs() < end))) {
        const isOwed = begun++ < protocol.turns
        await session.begin(name, (turn, number) => protocol.talk(turn, target, number))
        if (isOwed) owed--
        // A turn may end without any I/O.
        await setImmediate()
      }
    })
  })
  await Promise.all(workers)
}

function summary({ sent, reached }: Session, name: string): string {
  const marks = [...(reached.get(name) ?? [])].sort().map(([mark, count]) => `${mark} ×${count}`)
  return `${name}: sent ${sent.get(name) ?? 0}; heard ${marks.join(', ')}`
}
