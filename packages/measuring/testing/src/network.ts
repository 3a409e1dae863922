// Creates a simulated network for tests of objects. Its nodes run the real code and the real
// sandbox. Time, links and disks are simulated.
//
//   await using network = await createTestNetwork({ nodes: 5 })
//   const [here, there] = network.nodes
//   network.partition([here])
//   await Promise.all([here.put('cart', …), there.put('cart', …)])
//   network.heal()
//   await network.advance('1m')                   takes a few milliseconds
//   assert.deepEqual((await there.get('cart')).value, …)
//
// All randomness comes from one seed, also that of handlers. So a test gives the same result each
// time.

import { createPrng } from '@halley/basics'
import { isNearMiss, type OptionNames, unknownOption } from '@halley/basics/spelling'
import {
  bareKey,
  type ClassVersion,
  checkDuration,
  DEFAULT_QUORUM,
  deployedSandboxLimits,
  durationMs,
  type Failure,
  HIGHEST_OBJECT_LIMITS,
  limitsByAuthor,
  NODE_OPTIONS,
  type ObjectLimits,
  optionFault,
  orderedKey,
  parseQuorum,
  type Quorum,
  sandboxLimits,
  type Value
} from '@halley/model'
import { baseOf } from '@halley/order'
import { createSandbox, type Limits, type Sandbox } from '@halley/sandbox'
import { createSimulation, type Handle } from '@halley/simulator'
import type { LogLine, RoomHandle } from 'halley'
import { evaluate, evaluateJob, Logs, Operators } from 'halley/internal'
import { isSigned, Validators } from 'halley/simulated'
import { TestChannels } from './channels.ts'
import { JOIN_MS, type JoinOptions, newcomerOf } from './join.ts'
import { type TestNode, testNode } from './node.ts'
import { replicasOf, type TestReplica } from './replicas.ts'
import { dropConnection } from './rooms.ts'
import { Time } from './time.ts'
import { receive, respond, serversOf, type TestDestination, type TestServer } from './webhooks.ts'

export interface TestNetworkOptions {
  /** Number of nodes, which are named n0, n1 and so on. Default: 5. */
  readonly nodes?: number
  /** Seed of all randomness. Default: `test`. */
  readonly seed?: string
  /** Copies of an object, unless its put has another number. Default: 3. */
  readonly n?: number
  /** Copies that a read waits for. Default: 2, or `n` if that is less. */
  readonly r?: number
  /** Copies that a write waits for. Default: 2, or `n` if that is less. */
  readonly w?: number
  /** How keys are assigned to nodes. Default: `xor`. */
  readonly placement?: 'xor' | 'ring'
  /**
   * With a ring: only the homes of an object count towards R and W, as with
   * `halley start --strict`. Default: false.
   */
  readonly strict?: boolean
  /**
   * Secrets of the cluster, as for `createNode`. With one, the nodes are a private cluster, in
   * which any node acts as the creator of an object. Default: none, as with nodes on loopback.
   */
  readonly secrets?: readonly string[]
  /**
   * Whether the nodes follow the rules of an open network, which has no secret and which strangers
   * can reach. All code then has the limits of untrusted code, and a node shows a copy only to the
   * object's other homes. Default: false.
   */
  readonly open?: boolean
  /**
   * With `open`: the probation of nodes that join later, as `tuning.probationMs`. Real nodes have
   * 600,000. Default: 0, which is none.
   */
  readonly probationMs?: number
  /**
   * With `open`: names of the nodes that may list, read and replace all copies, as with
   * `halley start --allow-export`; * for all. Default: none.
   */
  readonly allowExport?: readonly string[]
  /**
   * With `open`: names of the nodes that may read all indexes, as with
   * `halley start --allow-query`; * for all. Default: those of `allowExport`.
   */
  readonly allowQuery?: readonly string[]
  /**
   * Milliseconds that a message takes, or a function that returns them for two nodes. Default: 1.
   */
  readonly latencyMs?: number | ((from: string, to: string) => number)
  /**
   * Whether nodes measure round trips every five seconds, as real ones do, so that handlers get
   * coordinates. That makes long runs slower. Default: true if `latencyMs` is a function.
   */
  readonly coordinates?: boolean
  /**
   * Names of nodes behind NAT. They can connect to other nodes, but other nodes cannot connect to
   * them. Default: none.
   */
  readonly behindNat?: readonly string[]
  /**
   * What the clocks of the nodes, and `Date` in handlers, show at the beginning, in milliseconds
   * since 1970. Default: a day in 2030.
   */
  readonly time?: number
  /** Probability that a message is lost. Default: 0. */
  readonly loss?: number
  /**
   * Probability that what `comet.cached` holds is dropped before a call, so that code which depends
   * on it fails. Default: 0.1.
   */
  readonly cacheLoss?: number
  /**
   * Whether all events are recorded for `story()`. Turn it off for runs of days, since it needs
   * memory. Default: true.
   */
  readonly story?: boolean
  /**
   * The `limits` of `createNode`, and other limits of the sandbox, where they differ from the
   * defaults.
   */
  readonly limits?: Partial<Limits & ObjectLimits>
  /**
   * Public keys of operators. Code that they signed may address other objects: see
   * `createOperatorKey` and `signCode`. Default: none.
   */
  readonly operatorKeys?: readonly string[]
  /** The destinations of webhooks, by name. The test supplies their responses. Default: none. */
  readonly webhooks?: Readonly<Record<string, TestDestination>>
  /**
   * The destinations of `fetch` in workflows, by URL. The test supplies their responses. Default:
   * none.
   */
  readonly servers?: Readonly<Record<string, TestServer | TestServer['fetch']>>
}

/** A node, of which only the name matters. */
type Named = Pick<TestNode, 'id'>

/** A test in JavaScript may pass the id in place of the node. */
const idOf = (node: Named | string): string => (typeof node === 'string' ? node : node.id)

export interface TestNetwork extends AsyncDisposable {
  /** All nodes so far, also those that are down. */
  readonly nodes: readonly TestNode[]
  /**
   * Starts a further node with an empty disk, and lets a second pass.
   * @throws ModelError QUORUM_INVALID; RangeError for invalid options, or if no node can be dialled
   */
  join(options?: JoinOptions): Promise<TestNode>
  /** Milliseconds of simulated time since the network was made. */
  readonly now: number
  /**
   * The time that the clocks of the nodes show, and `Date` in handlers: milliseconds since 1970.
   */
  readonly time: number
  /**
   * Lets simulated time pass, given as `10m` or in milliseconds. Meanwhile the nodes do all that
   * they do in the background: retries, timeouts, expiry, repairs.
   * @throws ModelError DURATION_INVALID
   */
  advance(duration: string | number): Promise<void>
  /**
   * Lets simulated time pass until `condition` holds. It is checked every 100 ms, and may send
   * requests to nodes.
   * @param timeout time after which the promise rejects, given as `10m` or in milliseconds;
   *   default: an hour
   * @throws ModelError DURATION_INVALID; Error if the condition did not hold in time
   */
  until(condition: () => boolean | Promise<boolean>, timeout?: string | number): Promise<void>
  /** Cuts the links between these nodes and all others. */
  partition(nodes: readonly Named[]): void
  /** Cuts the link between two nodes. Both still reach all others. */
  cut(one: Named, other: Named): void
  /**
   * Loses a share of the messages from and to these nodes, or all nodes: 0.1 loses every tenth. 0
   * ends it.
   * @throws RangeError if the share is not from 0 to 1
   */
  drop(share: number, nodes?: readonly Named[]): void
  /**
   * Ends the connection of a room, as a broken socket does. `onLeave` runs with the reason `lost`.
   * The room then joins again as a new connection, and is told that it has missed events.
   * @param room what `node.room` has returned
   */
  dropConnection(room: Pick<RoomHandle, 'id'>): void
  /** Ends all partitions and cuts, and all losses that `drop` caused. */
  heal(): void
  /**
   * The copies of an object on the disks of the nodes, also of those that are down.
   * @typeParam State the state that the test expects. It is not checked
   */
  replicas<State = Value>(key: string): TestReplica<State>[]
  /** What the handlers of an object logged at all nodes, and why they failed, in order of time. */
  logs(key: string): readonly (LogLine & {
    /** The id of the node that has logged the line. */
    readonly node: string
  })[]
  /**
   * `replicas` and `logs` for ordered objects. A replica is what a member of the group has in its
   * log. So the replica of a leader that is cut off may show a change that is never committed.
   */
  readonly ordered: Pick<TestNetwork, 'replicas' | 'logs'>
  /** All events so far, one per line, to find out why a test fails. */
  story(): string[]
  /** Closes the sandbox. `await using` does it automatically. */
  close(): Promise<void>
}

/**
 * Starts a [simulated cluster](../build/testing.md) in this process.
 * @throws ModelError QUORUM_INVALID; HalleyError OPERATOR_KEY_INVALID; RangeError for invalid
 *   limits, an unknown name, `strict` without a ring, or `secrets` with `open`
 */
export async function createTestNetwork(options: TestNetworkOptions = {}): Promise<TestNetwork> {
  return (await assembleNetwork(options)).network
}

/**
 * The network, with the parts behind it. Halley's own checks measure those, and users never see
 * them.
 */
export async function assembleNetwork(options: TestNetworkOptions) {
  checkOptions(options)
  const { nodes: count = 5, seed = 'test', placement = 'xor', limits = {} } = options
  const {
    latencyMs = 1,
    coordinates = typeof latencyMs === 'function',
    behindNat = [],
    loss = 0
  } = options
  const { story = true, strict = false, time: begin, webhooks = {} } = options
  if (strict && placement !== 'ring') throw new RangeError("strict needs placement: 'ring'")
  const operators = new Operators(options.operatorKeys ?? [], [])
  const quorum = parseQuorum(options, DEFAULT_QUORUM)
  const defaultHandlers = await handlersWith(limits)
  /** The nodes whose limits differ. */
  const ownHandlers = new Map<string, Handlers>()
  const handlersOf = (id: string): Handlers => ownHandlers.get(id) ?? defaultHandlers
  const names = Array.from({ length: count }, (_, at) => `n${at}`)
  const { open = false, secrets = [] } = options
  const isClosed = secrets.length > 0
  const probationMs = options.probationMs ? checkDuration(options.probationMs) : 0
  const namedIn = (option: 'allowExport' | 'allowQuery') =>
    (options[option] ?? []).map((name) => (name === '*' ? name : known(option, name, names)))
  const [exporters, queriers] = [namedIn('allowExport'), namedIn('allowQuery')]
  const trust = { isPrivate: !open, limitsCopies: open, isOpenNetwork: open, exporters, queriers }
  const addressOf = (id: string): string => simulation.machine(id).address
  const drops = createPrng(`${seed} caches`)
  // Decides at random whether a handler finds `comet.cached` emptied (the option `cacheLoss`).
  const dropsCache = (): boolean => drops.chance(options.cacheLoss ?? 0.1)
  // `Time` advances the simulation while the test awaits something, and stops it while this
  // function runs handlers in the real sandbox. `later` are further events of the same object,
  // which run in the same job.
  const time = new Time(async (id, invocation, later) => {
    const [outcome, ...rest] = await evaluateJob(handlersOf(id).sandbox, invocation, later, {
      id,
      address: addressOf(id),
      nodeAddresses: () => new Map(simulation.nodes.map((name) => [name, addressOf(name)])),
      coordinates: simulation.coordinates(id),
      logs: logs.get(id),
      dropsCache,
      operators
    })
    // The real CPU time of a handler is dropped, because it would make each run different.
    return [{ ...outcome, micros: 0 }, later && rest.map((one) => ({ ...one, micros: 0 }))]
  })
  // A class's source is resolved before the handler is queued, because fetching it may take
  // simulated time, which stops while a handler runs.
  const handle: Handle = (id, invocation, yielded, later) => {
    const found =
      'chain' in invocation ? invocation : nodeParts.get(id)!.classes.sources.resolve(invocation)
    if (!(found instanceof Promise)) return time.handle(id, found, yielded, later)
    void found.then((late) =>
      'failure' in late ? yielded(late) : time.handle(id, late, yielded, later)
    )
  }
  const servers = serversOf(options.servers)
  const outside = Object.entries({ ...webhooks, ...servers })
  const destinations = Object.fromEntries(
    outside.map(([name, { classes = ['*'] }]) => [name, classes])
  )
  const destinationTimeouts = new Map(
    outside.map(([name, { timeout }]) => [
      name,
      timeout === undefined ? undefined : durationMs(timeout)
    ])
  )
  const destinationUrls = new Map(Object.keys(servers).map((url) => [url, baseOf(new URL(url))]))
  const eventRules = { destinations }
  const { limits: ofObjects, deployedLimits } = defaultHandlers
  const nodeOptions = {
    quorum,
    placement,
    strict,
    limits: ofObjects,
    destinations,
    destinationTimeouts
  }
  const validators = new Validators(defaultHandlers.sandbox, () => simulation.now)
  const simulation = createSimulation({
    seed,
    nodes: names,
    options: { ...nodeOptions, destinationUrls, deployedLimits, probationMs, isClosed, ...trust },
    latencyMs,
    coordinates,
    behindNat: behindNat.map((name) => known('behindNat', name, names)),
    loss,
    ...(begin === undefined ? {} : { time: moment(begin) }),
    handle,
    isSigned,
    rejecting: (id, rejected) => logs.get(id)?.rejected(rejected),
    classesOf: (id) => ({
      classOf: (key): ClassVersion | undefined => nodeParts.get(id)?.classes.catalog.classOf(key),
      classGuard: (...asked): Failure | undefined => nodeParts.get(id)?.classes.guard(...asked)
    }),
    outside: {
      indexes: (id) => nodeParts.get(id)?.classes.indexes.wanted,
      validate: (question, done) => time.interrupt(() => validators.validate(question).then(done)),
      post: (_, webhook, done) =>
        time.interrupt(() => receive(webhooks[webhook.destination]!, webhook).then(done)),
      request: (_, request, report, signal) =>
        time.interrupt(() => respond(servers[request.destination]!, request, report, signal)),
      findClass: (id, key, done, query) =>
        time.interrupt(() => nodeParts.get(id)!.classes.receiverOf(bareKey(key), query).then(done))
    },
    // Messages are passed on without encoding them, which saves half of the time.
    bytes: false,
    story
  })
  time.begin(simulation)
  const channels = new TestChannels(
    simulation,
    time,
    typeof latencyMs === 'number' ? () => latencyMs : latencyMs
  )
  const lots = createPrng(`${seed} swarms`)
  const logs = new Map<string, Logs>()
  // The simulation runs only each node's cores, and calls the hooks above for everything else. The
  // hooks find the node's API and its classes in this map, which `make` fills.
  const nodeParts = new Map<string, ReturnType<typeof testNode>>()
  const nodes: TestNode[] = []
  const announceFrom = (id: string, revision: number): void => {
    for (const { classes } of nodeParts.values()) classes.catalog.heard(revision, id)
  }
  // Real nodes announce their catalogs whenever they connect.
  const reconnected = (): void => {
    for (const [id, { classes }] of nodeParts) announceFrom(id, classes.catalog.revision)
  }
  const make = (id: string, own: Quorum): TestNode => {
    const [{ sandbox, limits }, kept] = [handlersOf(id), new Logs(() => simulation.clock(id))]
    const parts = testNode({
      ...{ id, simulation, time, quorum: own, limits, logs: kept, reconnected, trust, eventRules },
      channels: channels.of(id),
      random: () => lots.next(),
      processOf: (node) => nodeParts.get(node)!.running,
      announce: (revision) => announceFrom(id, revision),
      evaluate: (invocation) => evaluate(sandbox, invocation, { id, address: addressOf(id) })
    })
    logs.set(id, kept)
    nodeParts.set(id, parts)
    nodes.push(parts.node)
    return parts.node
  }
  for (const id of names) make(id, quorum)
  const join = async (wanted: JoinOptions = {}): Promise<TestNode> => {
    const newcomer = newcomerOf(wanted, nodes, quorum, placement)
    const handlers = wanted.limits && (await handlersWith({ ...limits, ...wanted.limits }))
    const id = `n${nodes.length}`
    if (handlers !== undefined) ownHandlers.set(id, handlers)
    const { sandbox: _, ...ownLimits } = handlersOf(id)
    simulation.join(id, { ...newcomer, options: { ...newcomer.options, ...ownLimits } })
    const node = make(id, newcomer.options.quorum)
    await time.wait(() => false, simulation.now + JOIN_MS + 4 * newcomer.delayMs)
    reconnected()
    return node
  }
  // Idle time is skipped only once a workflow is deployed, since those may sleep for weeks.
  time.maySkip = () =>
    [...nodeParts.values()].some(({ classes }) =>
      classes.catalog.records.values().some(({ isWorkflow }) => isWorkflow)
    )
  const close = async (): Promise<void> => {
    time.end()
    await Promise.all(
      [defaultHandlers, ...ownHandlers.values()].map(({ sandbox }) => sandbox.close())
    )
  }
  // `replicas` and `logs`, for one kind of object. `inSpace` marks a key as ordered, or leaves it.
  const views = (inSpace: (key: string) => string): TestNetwork['ordered'] => ({
    replicas: <State>(key: string) => replicasOf(simulation, inSpace(key)) as TestReplica<State>[],
    logs: (key) =>
      [...logs]
        .flatMap(([node, kept]) => kept.read(inSpace(key)).lines.map((line) => ({ node, ...line })))
        .sort((a, b) => a.at - b.at)
  })
  const network: TestNetwork = {
    nodes,
    join,
    get now() {
      return simulation.now
    },
    get time() {
      return simulation.clock(names[0]!)
    },
    advance: async (duration) => time.wait(() => false, simulation.now + durationMs(duration)),
    until: async (condition, timeout = '1h') => {
      const [begun, end] = [simulation.now, simulation.now + durationMs(timeout)]
      while (!(await condition())) {
        if (simulation.now >= end)
          throw new Error(`the condition did not hold within ${show(timeout)}`)
        // The condition may depend on the time itself, so a skip is no longer than the wait so far.
        time.skip(Math.min(end, 2 * simulation.now - begun))
        await time.wait(() => false, Math.min(end, simulation.now + CHECK_MS))
      }
    },
    partition: (group) => simulation.partition(group.map(idOf)),
    cut: (one, other) => simulation.cut(idOf(one), idOf(other)),
    drop: (share, group) =>
      simulation.lose(group === undefined ? simulation.nodes : group.map(idOf), probability(share)),
    dropConnection,
    heal: () => {
      simulation.heal()
      simulation.lose(simulation.nodes, 0)
      reconnected()
    },
    ...views((key) => key),
    ordered: views(orderedKey),
    story: () => simulation.lines(),
    close,
    [Symbol.asyncDispose]: close
  }
  return { network, simulation, time, nodeParts, logs, sandbox: defaultHandlers.sandbox }
}

const OPTION_NAMES: OptionNames<TestNetworkOptions> = {
  ...{
    nodes: true,
    seed: true,
    n: true,
    r: true,
    w: true,
    placement: true,
    strict: true,
    latencyMs: true
  },
  ...{ coordinates: true, behindNat: true, time: true, loss: true, cacheLoss: true, story: true },
  ...{ limits: true, operatorKeys: true, webhooks: true, servers: true },
  ...{ secrets: true, open: true, allowExport: true, allowQuery: true },
  probationMs: true
}

/**
 * Throws for an unknown or invalid option. Otherwise a test could pass without the faults or
 * restrictions that its author has asked for.
 */
function checkOptions(options: TestNetworkOptions): void {
  const { placement = 'xor', webhooks = {}, servers = {} } = options
  const fault =
    unknownOption('createTestNetwork', options, OPTION_NAMES) ??
    optionFault('placement', NODE_OPTIONS.placement, placement)
  if (fault !== undefined) throw new RangeError(fault)
  // A test that runs with and without `open` may share its other options.
  if (options.probationMs !== undefined && options.open === undefined)
    throw new RangeError('probationMs needs open: true')
  const secrets = [options.secrets ?? []].flat()
  if (secrets.some((secret) => typeof secret !== 'string' || secret.trim() === ''))
    throw new RangeError('each of the secrets has to be a string that is not empty')
  if (secrets.length > 0 && options.open === true)
    throw new RangeError('an open network has no secret; give either secrets or open: true')
  for (const name of ['loss', 'cacheLoss'] as const) {
    const share = options[name] ?? 0
    if (!(share >= 0 && share <= 1))
      throw new RangeError(`${name} is ${share}; it must be from 0 to 1`)
  }
  // A destination may keep the test's own state beside its options, so only near misses are
  // mistakes.
  for (const [name, destination] of Object.entries({ ...webhooks, ...servers }))
    for (const field of Object.keys(destination))
      if (field !== 'classes' && isNearMiss(field.replace(/^class$/, 'classes'), 'classes'))
        throw new RangeError(`the destination ${name} has no option "${field}"; write "classes"`)
}

/** How often `until` checks its condition, in simulated milliseconds. */
const CHECK_MS = 100

/** A sandbox, and the limits that its nodes check themselves. */
type Handlers = ReturnType<typeof limitsByAuthor> & { readonly sandbox: Sandbox }

async function handlersWith(given: Partial<Limits & ObjectLimits>): Promise<Handlers> {
  const { codeBytes: _, ...ofSandbox } = given
  const { limits, deployedLimits } = objectLimits(given)
  const sandbox = await createSandbox({
    workers: 0,
    limits: { ...sandboxLimits(limits), ...ofSandbox },
    deployedLimits: { ...deployedSandboxLimits(deployedLimits), ...ofSandbox }
  })
  return { sandbox, limits, deployedLimits }
}

/**
 * The limits of objects. Only `codeBytes` is validated here, because the sandbox validates the
 * others.
 */
function objectLimits(given: Partial<ObjectLimits>): ReturnType<typeof limitsByAuthor> {
  const all = limitsByAuthor(
    Object.fromEntries(Object.entries(given).filter(([name]) => name in HIGHEST_OBJECT_LIMITS))
  )
  const [{ codeBytes }, max] = [all.limits, HIGHEST_OBJECT_LIMITS.codeBytes]
  if (Number.isInteger(codeBytes) && codeBytes >= 1 && codeBytes <= max) return all
  throw new RangeError(`the limit codeBytes must be an integer from 1 to ${max}, not ${codeBytes}`)
}

function show(duration: string | number): string {
  return typeof duration === 'string' ? duration : `${duration} ms`
}

function known(option: string, name: string, names: readonly string[]): string {
  if (names.includes(name)) return name
  throw new RangeError(`${option} names ${name}, but the nodes are ${names[0]} to ${names.at(-1)}`)
}

function moment(time: number): number {
  if (Number.isSafeInteger(time) && time >= 0) return time
  throw new RangeError(
    `the time is ${time}; whole milliseconds since 1970 are allowed, such as Date.now()`
  )
}

function probability(share: number): number {
  if (share >= 0 && share <= 1) return share
  throw new RangeError(`the share of lost messages is ${share}; 0 to 1 is allowed`)
}
