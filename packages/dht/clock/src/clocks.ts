// The machine's two clocks, and a shared interval timer. All other code takes the time from here,
// which test/architecture checks.
//
//   wallMs     a point in time, such as a timestamp, the end of a lifetime, or the next timer of an
//              object. This clock jumps when somebody sets it, and after the machine has slept.
//   steadyMs   for intervals, such as timeouts, retries, pauses and rates. This clock never jumps
//              and never runs backwards.

// Cached, because `performance` and `timeOrigin` are getters, and a request reads the clock a dozen
// times.
const PERFORMANCE = performance
const ORIGIN_MS = performance.timeOrigin

/** The time of the wall clock, in milliseconds since 1970. */
export function wallMs(): number {
  return Date.now()
}

/**
 * The time of the monotonic clock, in milliseconds. Only the difference between two readings in one
 * process has a meaning.
 */
export function steadyMs(): number {
  return ORIGIN_MS + PERFORMANCE.now()
}

/** The CPU time of this thread in microseconds. It may lag by one tick of the kernel. */
export function threadMicros(): number {
  const { user, system } = process.threadCpuUsage()
  return user + system
}

/** The CPU time of all threads of this process, in microseconds. */
export function processMicros(): number {
  const { user, system } = process.cpuUsage()
  return user + system
}

/**
 * Milliseconds for which this thread's event loop has not been idle. Unlike CPU time, this includes
 * waiting for a core.
 */
export function activeMs(): number {
  // Browsers load this file too, so it can import nothing from Node.
  return process.getBuiltinModule('node:perf_hooks').performance.eventLoopUtilization().active
}

/**
 * Wraps a timer's work or a listener, so that its error or rejection is printed, and does not end
 * the program that hosts the node.
 */
export function guarded<Args extends unknown[]>(
  act: (...args: Args) => unknown
): (...args: Args) => void {
  const report = (error: unknown): void =>
    console.error('halley: a timer or listener failed:', error)
  return (...args) => {
    try {
      const result = act(...args)
      if (result instanceof Promise) result.catch(report)
    } catch (error) {
      report(error)
    }
  }
}

/**
 * Calls `act` every `ms` milliseconds, without keeping the process alive. All such timers of a
 * process are aligned, because waking an idle node costs more than the work that it then does.
 * `act` is `guarded`.
 *
 * @returns a function that stops the timer
 */
export function every(ms: number, act: () => void): () => void {
  let timer: NodeJS.Timeout | undefined
  const wait = (): void => {
    timer = setTimeout(elapsed, untilNext(ms, steadyMs())).unref()
  }
  const elapsed = (): void => {
    wait()
    guarded(act)()
  }
  wait()
  return () => clearTimeout(timer)
}

/**
 * Like `every`, but `act` is called only at the end of an interval in which `request` was called.
 * No timer runs otherwise.
 */
export function onDemand(ms: number, act: () => void): { request(): void; stop(): void } {
  let timer: NodeJS.Timeout | undefined
  let isStopped = false
  const elapsed = (): void => {
    timer = undefined
    guarded(act)()
  }
  return {
    request() {
      if (!isStopped) timer ??= setTimeout(elapsed, Math.ceil(ms - (steadyMs() % ms))).unref()
    },
    stop() {
      isStopped = true
      clearTimeout(timer)
    }
  }
}

/**
 * Milliseconds until the next multiple of `ms`. Timers may fire a little early, so a multiple that
 * is very near counts as already served.
 */
export function untilNext(ms: number, now: number): number {
  const left = ms - (now % ms)
  return Math.ceil(left < ms / 2 ? left + ms : left)
}
