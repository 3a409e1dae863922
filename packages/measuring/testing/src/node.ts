// A node of the simulated network. It has the interface of a real node, and functions that stop,
// crash, restart and pause it.

import {
  bareKey,
  type Caller,
  type ClientRequest,
  type ClientResponse,
  type Key,
  orderedKey,
  sha256,
  UNTRUSTED_LOGIN
} from '@halley/model'
import { type Simulation, sign } from '@halley/simulator'
import { type GetOptions, HalleyError, type HalleyNode } from 'halley'
import {
  type Asked,
  type ClassParts,
  Client,
  NodeClasses,
  objectOf,
  queriesOf,
  workflowOf
} from 'halley/internal'
import { type OrderedParts, orderedApi } from 'halley/ordered'
import { ownedEntries, releasesOf } from 'halley/simulated'
import { awaited, awaitedReleases, simulatedParts } from './classes.ts'
import { linted } from './lint.ts'
import { NOT_SIMULATED, type ProcessInit, TestProcess } from './process.ts'
import { testRooms } from './rooms.ts'
import { type Report, storedMethods } from './stored.ts'
import { type SwarmInit, testTopics } from './topics.ts'

/** The requests that both kinds of object take. */
export type TestObjects = Pick<
  HalleyNode,
  'put' | 'set' | 'deploy' | 'get' | 'watch' | 'delete' | 'inspect' | 'source'
>

/**
 * An application can use this in place of a HalleyNode. It has no data folder and no identity
 * provider, and `libp2p` and `copy` are absent.
 */
export interface TestNode extends HalleyNode {
  /**
   * Undefined, because the links are simulated. It has this type so that a test node fits wherever
   * a HalleyNode does.
   */
  readonly libp2p: HalleyNode['libp2p']
  /**
   * Whether other nodes can connect to this one: it is up, is not paused, and is not behind NAT.
   */
  readonly isReachable: boolean
  /**
   * Why the node stores nothing, as in the `status()` of a real one. Undefined if it is a home, or
   * down.
   */
  readonly role: 'visitor' | 'probation' | 'leaving' | undefined
  /**
   * A client of this node whose requests a user signs, so that handlers see `caller.user`.
   * @param user any name, or a user of `halley-dht/client`
   * @param claims the handlers' `caller.claims`, as for a user who has signed in with a JWT
   */
  as(
    user:
      | string
      | {
          /** The id of the user. */
          readonly id: string
        },
    claims?: object
  ): TestObjects &
    Pick<HalleyNode, 'object' | 'queries' | 'workflow' | 'room'> & {
      /** The same client for ordered objects. */
      readonly ordered: TestObjects
    }
  /**
   * Ends the node like `kill -9`. Writes that were not durable are lost, and open requests fail
   * with STOPPING. With `forGood` the disk is lost, too, and the node never comes back.
   */
  crash(options?: {
    /** Also loses the disk, so that the node never comes back. Default: false. */
    readonly forGood?: boolean
  }): void
  /**
   * Stops the node gracefully, once no Raft group needs it for a majority. It keeps its disk, like
   * a node with a data folder. With `leave` it first hands over its data, and never comes back.
   * @throws HalleyError HANDOVER_INCOMPLETE if other nodes have not taken everything. The node has
   *   stopped, and can restart.
   * @throws Error if a ring does not let the node leave
   */
  stop(options?: {
    /** First hands the data over, and never comes back. Default: false. */
    readonly leave?: boolean
  }): Promise<void>
  /** Starts the node again from its disk. */
  restart(): void
  /**
   * Pauses the node for some milliseconds of simulated time, like a machine that sleeps. Messages
   * to it wait.
   */
  pause(ms: number): void
}

export interface TestNodeInit
  extends ProcessInit,
    SwarmInit,
    Pick<ClassParts, 'eventRules' | 'evaluate' | 'announce'> {
  /** Is called after a restart. */
  readonly reconnected?: () => void
}

export interface TestNodeParts {
  readonly node: TestNode
  readonly classes: NodeClasses
  readonly running: TestProcess
}

/** Builds one node's API on the simulation. network.ts calls this for each node. */
export function testNode(init: TestNodeInit): TestNodeParts {
  const { id, simulation, time, quorum, limits, logs } = init
  /** When the node's last pause ends. */
  let awakeAt = 0
  const running = new TestProcess(init, () => classes)
  let signed = 0
  let connections = 0
  const now = (): number => simulation.agreedTime(id)
  // Waits until `isOver`, or gives up after ANSWER_MS. Meanwhile the request counts as in flight,
  // so no time is skipped.
  const answered = (wait: Wait, isOver: () => boolean, waitMs = 0): Promise<void> => {
    time.requests++
    const answer = time[wait](isOver, Math.max(simulation.now, awakeAt) + waitMs + ANSWER_MS)
    void answer.then(() => time.requests--)
    return answer
  }

  // Signs the request if it has a user: `signer`, or the user that the placeholder UNSIGNED names.
  const prove = (request: ClientRequest, caller: Caller, signer: string | undefined): Caller => {
    const user = caller.proof?.startsWith(UNSIGNED) ? caller.proof.slice(UNSIGNED.length) : signer
    if (user === undefined) return caller
    // The signature covers a put's lifetime: its length, or that the object keeps the one it has.
    const ttlMs =
      request.op === 'put' && request.expiresAt !== undefined
        ? request.expiresAt - now()
        : undefined
    const ttl = request.op === 'put' && request.keeps !== undefined ? ('keep' as const) : ttlMs
    const requestId = caller.attempt?.id ?? `${id} ${signed++}`
    const signing = { user, signer: user, id: requestId, at: now(), ttlMs: ttl }
    return { ...caller, proof: sign(request, signing) }
  }

  // The link between a `Client` and the simulated cores: `request` sends one request, and `next`
  // waits for the next state of a watch. With a `user`, both are signed.
  const askedBy = (user: string | undefined, wait: Wait): Asked => ({
    now,
    request: async (request, caller, waitMs, _name, _signal, onWaiting) => {
      const call = simulation.ask(id, request, { caller: prove(request, caller, user), waitMs })
      // `broken`: the node has crashed. `isWaiting`: the object has taken the request, and is to
      // reply later.
      const isOver = (): boolean => call.response !== undefined || call.broken
      await answered(wait, () => isOver() || call.isWaiting === true, waitMs)
      if (!isOver() && call.isWaiting) {
        onWaiting?.()
        await answered(wait, isOver, waitMs)
      }
      if (call.response === undefined && !call.broken)
        throw unanswered(id, describe(request), simulation)
      return call.response ?? stopped(id, describe(request))
    },
    next: async (request, caller, seen, signal) => {
      for (;;) {
        const signedAt = now()
        const proven = prove(request, caller, user)
        // If the watcher is another object (`caller.object`) and this client works in the
        // background, the wait does not make time pass. The node keeps following that read even
        // while the test does not wait for a result.
        const { woken, wake } = time.untilWoken(caller.object !== undefined && wait !== 'wait')
        const watch = simulation.watch(id, request, proven, seen, wake)
        if (signal?.aborted) wake()
        signal?.addEventListener('abort', wake)
        await woken
        signal?.removeEventListener('abort', wake)
        watch.end()
        // Like a real client, this one signs again when its signature has expired. A signature that
        // expires at once shows a wrong clock, and is reported.
        const { response } = watch.seen ?? {}
        const hasExpired = response?.ok === false && response.failure.code === 'PROOF_EXPIRED'
        const isOwn = user !== undefined || caller.proof?.startsWith(UNSIGNED)
        if (!(hasExpired && isOwn && now() - signedAt > 60_000)) return watch.seen
      }
    }
  })

  // A client of this node. `inSpace` marks a key as ordered, or leaves it as it is.
  const clientOf = (inSpace: (key: Key) => Key, user?: string, wait: Wait = 'wait'): Client =>
    new Client(askedBy(user, wait), id, quorum, running.counters, limits, inSpace)

  // Asks the node's cores a question as an operator, and waits for their report.
  const report = async (wait: Wait, question: Parameters<Simulation['question']>[1]) => {
    const asked = simulation.question(id, question)
    await answered(wait, () => asked.report !== undefined || asked.broken)
    if (asked.report !== undefined) return asked.report
    const what = 'question of an operator'
    throw asked.broken
      ? new HalleyError('STOPPING', downBefore(id, what))
      : unanswered(id, what, simulation)
  }

  const askWith = (wait: Wait) =>
    (async (question) =>
      ((await report(wait, { type: 'order.ask', question })) as Report<'operator.answered'>)
        .answer) as OrderedParts['ask']
  const askInBackground = askWith('waitInBackground')

  // Builds `node.ordered`. `arrivals` checks imported objects against their classes, and `raising`
  // lets an import raise the revisions first. This and `classes` need each other, which works
  // because the callbacks run only later.
  const orderedWith = (wait: Wait) =>
    orderedApi({
      clientWith: (mark) => clientOf(mark, undefined, wait),
      survey: async (type, only) =>
        ((await report(wait, { type, ...(only && { only }) })) as Report<'operator.surveyed'>)
          .groups,
      ask: askWith(wait),
      logs,
      importCatalog: (...entry) => time.during(classes.arrivals.importCatalog(...entry)),
      admit: (...entry) => time.during(classes.arrivals.admit(...entry)),
      importing: (...step) => time.during(classes.arrivals.importing(...step)),
      raising: { wall: () => simulation.clock(id) },
      recovered: () => time.during(classes.arrivals.recovered()),
      standing: { self: id, trust: init.trust },
      groups: () => simulation.groups(id)
    })
  const inBackground = (mark: (key: Key) => Key): Client =>
    clientOf(mark, undefined, 'waitInBackground')
  const classParts: ClassParts = {
    ...init,
    ...orderedWith('waitInBackground'),
    ...simulatedParts(init),
    tally: running.activity.tally,
    askIndex: (question) => askInBackground({ kind: 'index', question }),
    rooms: {
      ask: (group, query) => askInBackground({ ...query, group }),
      groups: () => simulation.groups(id),
      random: (length) => Buffer.from(sha256(`${id} ${connections++}`), 'hex').subarray(0, length),
      count: () => {}
    },
    queries: {
      // Time stands still while a function runs, and until the node has acted on its outcome.
      run: (asked) =>
        new Promise((resolve) =>
          time.handle(id, asked, (outcome) => time.interrupt(() => resolve(outcome)))
        ),
      prove: (request, caller) =>
        caller.login && init.trust.isOpenNetwork ? UNTRUSTED_LOGIN : proveQuery(request, caller),
      secret: id
    },
    clients: { plain: inBackground(unmarked), ordered: inBackground(orderedKey) }
  }
  const classes: NodeClasses = new NodeClasses(classParts)
  const api = awaited(classes.api, time)
  const topics = testTopics(init, inBackground(unmarked))

  const sleep = (ms: number): Promise<void> => time.wait(() => false, simulation.now + ms)

  const client = clientOf(unmarked)
  const node: Omit<TestNode, 'libp2p' | 'copy'> = {
    id,
    ...linted(methodsOf(client)),
    ...running.methods,
    ...NOT_SIMULATED,
    get departed() {
      return running.departed
    },
    ...storedMethods({ ...init, client, classes, report: (question) => report('wait', question) }),
    owned: ownedEntries(askedBy(undefined, 'wait'), client, id, running.counters),
    releases: awaitedReleases(releasesOf(classParts, classes), time),
    ordered: linted(orderedWith('wait').api, { isOrdered: true }),
    topics: topics.api,
    classes: api,
    object: (name, instance, options) => objectOf(api, name, instance, options),
    workflow: (name, run, options) => workflowOf(api, name, run, options, sleep),
    room: testRooms(api, simulation, time),
    queries: (name, options) => queriesOf(api, name, options),
    as: (user, claims) => {
      // Without claims, the user signs each request. With claims, the node acts for the user
      // (`actAs`), as it does after a sign-in.
      const name = typeof user === 'string' ? user : user.id
      const methodsIn = (inSpace: (key: Key) => Key) =>
        claims === undefined
          ? methodsOf(clientOf(inSpace, name))
          : methodsOf(clientOf(inSpace), { actAs: { user: name, claims } })
      const acting =
        claims === undefined ? { proof: UNSIGNED + name } : { actAs: { user: name, claims } }
      return {
        ...linted(methodsIn(unmarked)),
        ordered: linted(methodsIn(orderedKey), { isOrdered: true }),
        workflow: (of, run, options) => workflowOf(api, of, run, { ...options, ...acting }, sleep),
        object: (of, instance, options) => objectOf(api, of, instance, { ...options, ...acting }),
        room: (of, instance, options) => node.room(of, instance, { ...options, ...acting }),
        queries: (of, options) => queriesOf(api, of, { ...options, ...acting })
      }
    },
    coordinates: () => simulation.coordinates(id),
    get isReachable() {
      return simulation.isReachable(id)
    },
    get role() {
      const { role } = simulation.machine(id)
      return role === 'home' ? undefined : role
    },
    stop: async (how) => {
      const withdrawn = topics.end('stop')
      if (withdrawn !== undefined) await time.during(withdrawn)
      simulation.stop(id, how)
      const machine = simulation.machine(id)
      await answered('wait', () => !machine.isUp)
      if (machine.isUp)
        throw new Error(`${id} could not leave: too few nodes are up to take its place`)
      const left = machine.notHandedOver
      if (!how?.leave || !left) return
      const message = `${id} has stopped, but no other node has taken ${left} of its copies and memberships of groups`
      throw new HalleyError('HANDOVER_INCOMPLETE', message, { left })
    },
    crash: (how) => {
      void topics.end('abandon')
      simulation.crash(id, how)
    },
    restart: () => {
      simulation.restart(id)
      init.reconnected?.()
    },
    pause: (ms) => {
      awakeAt = Math.max(awakeAt, simulation.now + ms)
      simulation.stall(id, ms)
    }
  }
  return { node: node as TestNode, classes, running }
}

/**
 * A placeholder for the proof (signature) of a call, followed by the user's name. The call can be
 * signed only once its request has been built.
 */
const UNSIGNED = 'to be signed by '

/**
 * The method of `Time` by which a request waits. The test's own requests make time pass, and those
 * of a node's background work do not.
 */
type Wait = 'wait' | 'waitInBackground'

/**
 * Stands in for verifying the caller of a query function: it takes the user that `as` has named.
 */
const proveQuery: NonNullable<ClassParts['queries']>['prove'] = (_, caller) => {
  const { proof, login } = caller
  if (proof?.startsWith(UNSIGNED) === false)
    return { code: 'PROOF_INVALID', message: 'in the test network, use node.as(user)' }
  const user = login?.user ?? proof?.slice(UNSIGNED.length)
  return user === undefined ? caller : { ...caller, user }
}

function unmarked(key: Key): Key {
  return key
}

/** @param fixed options for each request */
function methodsOf(client: Client, fixed: Pick<GetOptions, 'actAs'> = {}): TestObjects {
  return {
    put: (key, options) => client.put(key, { ...options, ...fixed }),
    set: (key, value, options) => client.set(key, value, { ...options, ...fixed }),
    deploy: (key, options) => client.deploy(key, { ...options, ...fixed }),
    get: (key, options) => client.get(key, { ...options, ...fixed }),
    watch: (key, options) => client.watch(key, { ...options, ...fixed }),
    delete: (key, options) => client.delete(key, { ...options, ...fixed }),
    inspect: (key, options) => client.inspect(key, options),
    source: (key) => client.source(key)
  }
}

/**
 * The simulated milliseconds after which a request is given up. A node takes far less for any
 * answer, even an error.
 */
const ANSWER_MS = 600_000

function describe({ op, key }: ClientRequest): string {
  return `${op} of ${bareKey(key)}`
}

// A node always answers, so a missing answer is a bug in Halley, not in the test. The cause is
// usually an exception in the node.
function unanswered(id: string, what: string, { events }: Simulation): Error {
  const thrown = events.find((event) => event.type === 'threw')
  const why = thrown === undefined ? '' : `; ${thrown.node} failed: ${thrown.error}`
  return new Error(`this is a bug in Halley: ${id} never answered the ${what}${why}`)
}

function stopped(id: string, what: string): ClientResponse {
  return { ok: false, failure: { code: 'STOPPING', message: downBefore(id, what) } }
}

function downBefore(id: string, what: string): string {
  return `${id} is down, or crashed before it answered the ${what}`
}
