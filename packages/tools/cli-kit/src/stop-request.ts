// Tells a long-running command when to stop. Four things request a stop:
//
//   1. A signal. The first one requests a clean stop, and a second one ends the process at once.
//      One Ctrl-C may arrive twice: from the terminal, and from npm. So a signal within SAME_MS of
//      the first one is ignored.
//   2. The end of the lifeline. A lifeline is standard input that the parent process holds open. It
//      ends when the parent closes it or dies.
//   3. The end of npm, if npm started the command. npm does not pass SIGTERM on, but ends alone,
//      and the command gets another parent process. Without npm, a new parent requests nothing:
//      somebody may have put the node into the background.
//   4. A closed terminal, which sends SIGHUP. The exception is a node that was started with nohup.
//      The launcher recognizes that (bin/hang-up.js), and listens to SIGHUP before this module
//      does. A closed terminal may also end npm, which then requests no stop.
import { constants } from 'node:os'
import type { Readable } from 'node:stream'
import { every, steadyMs } from '@halley/clock'

export interface StopRequest {
  /** Resolves when a stop is requested. */
  readonly requested: Promise<void>
  readonly isRequested: boolean
  /** Stops listening, so that signals have their usual effect again. */
  dispose(): void
}

export interface StopSources {
  /**
   * Emits the names of signals. If it already has a listener for SIGHUP, a closed terminal does not
   * stop the process.
   */
  readonly signals: Pick<NodeJS.EventEmitter, 'on' | 'removeListener' | 'listenerCount'>
  /** Ends the process at once. */
  readonly exit: (code: number) => void
  /** The id of the parent process, if a new parent requests a stop; otherwise undefined. */
  readonly parent: () => number | undefined
  /** Milliseconds of a clock that never runs backwards. */
  readonly now: () => number
}

/** SIGBREAK is Ctrl-Break, which only Windows has. */
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGBREAK'] as const
const SAME_MS = 500
/** How often the parent process is checked, in milliseconds. */
const CHECK_MS = 500

const REAL: StopSources = {
  signals: process,
  exit: process.exit,
  parent: () => (process.env.npm_command === undefined ? undefined : process.ppid),
  now: steadyMs
}

export function stopRequest(lifeline?: Readable, sources: StopSources = REAL): StopRequest {
  const { signals, exit, parent, now } = sources
  const { promise, resolve } = Promise.withResolvers<void>()
  let first: number | undefined
  let requested = false
  const request = () => {
    requested = true
    resolve()
  }
  const outlivesTerminal = signals.listenerCount('SIGHUP') > 0
  const onSignal = (signal: (typeof SIGNALS)[number]) => {
    if (signal === 'SIGHUP' && outlivesTerminal) {
      endChecks()
    } else if (first === undefined) {
      first = now()
      request()
    } else if (now() - first > SAME_MS) {
      exit(128 + constants.signals[signal])
    }
  }
  for (const signal of SIGNALS) signals.on(signal, onSignal)
  const firstParent = parent()
  const check = (): void => {
    if (parent() !== firstParent) request()
  }
  const endChecks = firstParent === undefined ? () => {} : every(CHECK_MS, check)
  lifeline?.on('end', request).on('error', request)
  // The stream has to be read to notice its end. What the parent writes is ignored.
  lifeline?.resume()
  return {
    requested: promise,
    get isRequested() {
      return requested
    },
    dispose: () => {
      endChecks()
      for (const signal of SIGNALS) signals.removeListener(signal, onSignal)
      lifeline?.pause()
    }
  }
}
