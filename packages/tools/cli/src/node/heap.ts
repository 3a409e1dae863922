// Adapts V8's garbage collector to a node that runs for a long time, once it has started.
//
// V8's optimizing compilers keep their default thresholds. Lower ones would warm a node up sooner,
// but a cluster that is short of CPU would then cope worse when a node is paused.
import { flushCompileCache } from 'node:module'
import { PerformanceObserver } from 'node:perf_hooks'
import { setTimeout } from 'node:timers/promises'
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { activeMs } from '@halley/clock'

/** Time after which a started node has joined its network, in milliseconds. */
const SETTLED_MS = 3_000

/**
 * The node is quiet if its event loop has worked for at most this many milliseconds of a second.
 */
const QUIET_MS = 100

/**
 * `freeStartMemory` runs in the first quiet second, but not once the node has been busy for this
 * many seconds. The compiled code is then that of the node's work, and dropping it would double the
 * cost of the next requests. A node that serves BitTorrent needs the memory more, so it waits for a
 * quiet second however long that takes.
 */
const WARM_SECONDS = 5

/**
 * To be called when the node has started. Its timers do not keep the process running.
 * @param hasSwarms whether the node serves BitTorrent
 */
export async function tuneHeap(hasSwarms: boolean): Promise<void> {
  await setTimeout(SETTLED_MS, undefined, { ref: false })
  // The code compiled so far is saved for the next start. A process that is killed later could not
  // save it.
  flushCompileCache()
  setFlags(hasSwarms)
  for (let busySeconds = 0; hasSwarms || busySeconds < WARM_SECONDS; busySeconds++) {
    const before = activeMs()
    await setTimeout(1_000, undefined, { ref: false })
    if (activeMs() - before <= QUIET_MS) return freeStartMemory()
  }
}

function setFlags(hasSwarms: boolean): void {
  // By default V8 lets the heap grow to four times what is live before it collects, and so
  // multiplies every limit on memory. The flag is set only now, because V8 rejects the saved code
  // of modules once a flag differs.
  setFlagsFromString('--heap-growing-percent=100')
  if (hasSwarms) limitYoungGeneration()
  // By default V8 collects the whole heap after every 64 MB of buffers, which slows large puts
  // down. With this flag they count towards the heap's own limit. That costs memory, which a
  // tracker needs for its peers.
  else setFlagsFromString('--external-memory-accounted-in-global-limit')
}

/** The size at which V8's young generation stops growing, counting both of its semi-spaces. */
const YOUNG_BYTES = 16 * 1_024 * 1_024

// Stops V8's young generation from growing beyond YOUNG_BYTES. The requests that wait for a
// tracker's batch survive collections, so V8 would grow it to 128 MB, which is more memory than a
// million peers take. Its size cannot be set once the process runs, but its growth can be stopped.
function limitYoungGeneration(): void {
  let isLimited = false
  new PerformanceObserver(() => {
    const { space_size: bytes = 0 } =
      getHeapSpaceStatistics().find(({ space_name }) => space_name === 'new_space') ?? {}
    const isFull = bytes >= YOUNG_BYTES
    if (isFull === isLimited) return
    isLimited = isFull
    setFlagsFromString(`--semi-space-growth-factor=${isLimited ? 1 : 2}`)
  }).observe({ type: 'gc' })
}

// Starting takes twice the memory that the node needs later. V8 would keep it for hours, because it
// sees no need to collect it. So the garbage is collected once, in a pause of about 50 ms. That
// includes compiled code: most functions ran only for the start, and the others are compiled again.
// A node that is busy, as after a restart under load, needs that code and has no time for this.
function freeStartMemory(): void {
  // V8 offers `gc` only to contexts that are made while this flag is set.
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc') as (options: object) => void
  setFlagsFromString('--no-expose-gc')
  setFlagsFromString('--stress-flush-code')
  collect({ type: 'major', execution: 'sync', flavor: 'last-resort' })
  setFlagsFromString('--no-stress-flush-code')
}
