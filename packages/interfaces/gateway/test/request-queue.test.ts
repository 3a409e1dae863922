// The queue in front of a model of a node, whose CPU serves one request in 2 ms, and takes turns
// among those that run.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestQueue } from '../src/access/request-queue.ts'
import { RequestWindow } from '../src/access/request-window.ts'

interface Asked {
  readonly source?: string
  readonly connection?: string
  /** How long the client waits before it leaves. */
  readonly patienceMs?: number
  /** The request waits for something else than the CPU, for ever. */
  readonly hangs?: boolean
  readonly next?: () => void
}

class Server {
  readonly queue = new RequestQueue()
  readonly outcomes: { id: number; source: string; at: number; ms: number; is: string }[] = []
  readonly #running: (() => void)[] = []
  now = 0
  #asked = 0
  /** Lag that other programs cause. */
  foreignLagMs = 0

  ask({
    source = 'a',
    connection,
    patienceMs = Number.POSITIVE_INFINITY,
    hangs = false,
    next
  }: Asked = {}): void {
    const id = this.#asked++
    const at = this.now
    const drop = (is: string): void => {
      this.outcomes.push({ id, source, at, ms: this.now - at, is })
      next?.()
    }
    const start = (ended: (now: number) => void): void => {
      if (hangs) return
      this.#running.push(() => {
        ended(this.now)
        drop('served')
      })
    }
    const isGone = (): boolean => this.now - at >= patienceMs
    const ended = this.queue.tryStart(at)
    if (ended !== undefined) start(ended)
    else this.queue.add({ source, connection: connection ?? id, isGone, start, drop }, at)
  }

  /** @param each is called in every millisecond. One request in each is twice the capacity */
  pass(ms: number, each = (): void => {}): this {
    for (const end = this.now + ms; this.now < end;) {
      this.now++
      each()
      if (this.now % 2 === 0) this.#running.shift()?.()
      if (this.now % 100 === 0)
        this.queue.sampled(this.foreignLagMs + this.#running.length, this.now)
      this.queue.advance(this.now)
    }
    return this
  }

  count(is: string, since = 0, withinMs = Number.POSITIVE_INFINITY): number {
    return this.outcomes.filter((one) => one.is === is && one.at >= since && one.ms <= withinMs)
      .length
  }
}

function overloaded(asked: Asked = {}): Server {
  const server = new Server()
  return server.pass(5_000, () => server.ask({ patienceMs: 2_000, ...asked }))
}

test('at twice its capacity, a node serves its capacity promptly and refuses the rest promptly', () => {
  const server = overloaded().pass(1_000)
  assert.ok(server.count('served', 3_000, 300) >= 990)
  assert.ok(server.count('refused', 3_000, 300) >= 900)
  assert.ok(
    server.count('served', 1_500, 300) - server.count('served', 2_000, 300) > 200,
    'even before it refuses'
  )
  assert.equal(server.pass(1_000).queue.window, Number.POSITIVE_INFINITY)
})

test('a burst is served in full, also beside other requests, and so is a short surge', () => {
  const server = new Server()
  for (let count = 0; count < 3_000; count++) server.ask()
  server.pass(10_000, () => server.now % 10 === 0 && server.ask())
  server.pass(1_500, () => server.ask()).pass(3_000)
  assert.equal(server.count('served'), 5_500)
})

test('clients that keep waiting are served in full, unless their surge lasts for ten seconds', () => {
  const server = new Server()
  server.pass(9_000, () => server.ask()).pass(10_000)
  assert.equal(server.count('served'), 9_000)
  server.pass(11_000, () => server.ask())
  assert.ok(server.count('refused') > 0)
})

test('few clients give up before the others are refused', () => {
  const server = overloaded()
  assert.ok(server.count('gone') < 0.1 * server.count('refused'), `${server.count('gone')} gave up`)
})

test('a fixed number of clients is never refused, however long they wait', () => {
  const server = new Server()
  const client = (): void => server.ask({ next: client })
  server.pass(1_000, client).pass(20_000)
  assert.deepEqual([server.count('refused'), server.count('served')], [0, 10_500])
})

test('clients that retry at once do not keep an overload going', () => {
  const server = overloaded()
  const client = (): void => server.ask({ next: client })
  server.pass(500, client).pass(40_000)
  assert.equal(server.count('refused', 35_000), 0)
})

test('a few clients are never refused, however slow the node is', () => {
  const server = new Server()
  server.foreignLagMs = 500
  server.pass(3_200, () => server.now % 200 === 0 && server.ask({ hangs: true })).pass(1_000)
  assert.equal(server.count('refused'), 0)
})

test('a source that asks little is served beside a flood', () => {
  const server = overloaded()
  server.pass(2_000, () => server.ask({ source: server.now % 10 === 1 ? 'b' : 'a' })).pass(500)
  assert.equal(
    server.outcomes.filter(({ source, is }) => source === 'b' && is === 'served').length,
    200
  )
})

test('the requests of one connection start in their order', () => {
  const { outcomes } = overloaded({ connection: 'socket' })
  const served = outcomes.filter(({ is }) => is === 'served').map(({ id }) => id)
  assert.ok(served.length > 2_000 && served.every((id, at) => id > (served[at - 1] ?? -1)))
})

test('a request whose client has left is neither started nor counted as refused', () => {
  const server = overloaded()
  server.pass(50, () => server.ask({ patienceMs: 0 })).pass(500)
  assert.equal(server.count('gone', 5_001), 50)
})

test('requests that wait for something else than the CPU are not held back, and block no others', () => {
  const idle = new Server()
  idle.pass(5_000, () => idle.ask({ hangs: true }))
  assert.deepEqual([idle.queue.size, idle.count('refused')], [0, 0])
  const server = overloaded()
  server.foreignLagMs = 500
  server.pass(200, () => server.ask({ hangs: true })).pass(2_000, () => server.ask())
  assert.ok(server.count('served', 6_500) > 0)
})

test('a burst is not refused because smaller ones have come before it', () => {
  const server = new Server()
  server.foreignLagMs = 10
  for (const burst of [5, 10, 15, 20, 25, 400]) {
    server.pass(500, () => server.now % 4 === 0 && server.ask())
    for (let count = 0; count < burst; count++) server.ask()
  }
  assert.equal(server.pass(2_000).count('refused'), 0)
})

test('a pool of clients that starts up slowly is not refused', () => {
  const server = new Server()
  const client = (): void => server.ask({ next: client })
  server.pass(8_000, () => server.now % 20 === 0 && client()).pass(3_000)
  assert.equal(server.count('refused'), 0)
})

test('a second burst is not refused because the first one is still being served', () => {
  const server = new Server()
  for (const burst of [2_000, 3_000]) {
    for (let count = 0; count < burst; count++) server.ask()
    server.pass(2_500, () => server.now % 10 === 0 && server.ask())
  }
  assert.equal(server.count('refused'), 0)
})

test('a level backlog is overload if more requests wait where they cannot be counted', () => {
  const server = new Server()
  const client = (): void => server.ask({ next: client })
  server.pass(1_000, client).pass(10_000, () => server.queue.overflowed(server.now))
  assert.ok(server.count('refused') > 0)
})

/** Starts a request every 10 ms, and fails if one has to wait. */
function assertNoneWaits(latencyAt: (now: number) => number, lagAt: (now: number) => number): void {
  const queue = new RequestQueue()
  const running = new Set<{ dueAt: number; ended: (now: number) => void }>()
  for (let now = 0; now < 10_000; now += 10) {
    for (const request of running)
      if (request.dueAt <= now && running.delete(request)) request.ended(now)
    const ended = queue.tryStart(now) ?? assert.fail(`a request waits after ${now} ms`)
    running.add({ dueAt: now + latencyAt(now), ended })
    if (now % 100 === 0) queue.sampled(lagAt(now), now)
    assert.equal(queue.window, Number.POSITIVE_INFINITY, `after ${now} ms`)
  }
}

test('requests to distant nodes are not held back because other programs delay the node', () => {
  assertNoneWaits(
    () => 800,
    () => 50
  )
})

test('requests are not held back because a disk gets slower', () => {
  assertNoneWaits(
    (now) => now / 5,
    () => 6
  )
})

test('requests are not held back because a minority waits for a new leader', () => {
  assertNoneWaits(
    (now) => (now > 3_000 && now % 30 === 0 ? now / 3 : 20),
    () => 50
  )
})

test('a backlog that has grown while the CPU was idle does not make a moment of lag a surge', () => {
  assertNoneWaits(
    (now) => now / 5,
    (now) => (now === 5_000 ? 50 : 0)
  )
})

test('a backlog that is served within a quarter of a second is no surge, although it grows', () => {
  assertNoneWaits(
    (now) => Math.min(200, 10 + now / 10),
    () => 50
  )
})

test('requests that hang give up their room within a second', () => {
  const window = new RequestWindow()
  window.size = 1
  window.enter(0)
  assert.equal(window.hasRoom, false)
  for (let now = 100; now <= 1_000; now += 100) window.sampled(0, now)
  assert.equal(window.hasRoom, true)
})

/**
 * Whether a window of this size is still too large after a time in which the CPU lags, and requests
 * take 400 ms instead of 10.
 */
function isTooLargeAfter(slowMs: number, size: number): boolean {
  const window = new RequestWindow()
  window.size = size
  for (let now = 0; now <= slowMs; now += 100) {
    const latencyMs = now === 0 ? 10 : 400
    window.enter(now - latencyMs)(now)
    window.sampled(50, now)
  }
  return window.isTooLarge
}

test('the latency of a surge never becomes the usual one, however long the surge lasts', () => {
  assert.equal(isTooLargeAfter(60_000, 2), true)
  assert.equal(isTooLargeAfter(60_000, 100), true)
})

test('the start of a surge does not become usual, although no request waits yet', () => {
  assert.equal(isTooLargeAfter(5_000, Number.POSITIVE_INFINITY), true)
})

test('a higher latency becomes the usual one if no request waits, or if requests run one at a time', () => {
  assert.equal(isTooLargeAfter(60_000, Number.POSITIVE_INFINITY), false)
  assert.equal(isTooLargeAfter(60_000, 1), false)
})
