// The session behind the prompt of `halley dev`: a simulated network with one object, and the
// commands that operate on it.
//
// Commands, code reloads and clock ticks run one at a time, so that each sees the effects of the
// previous one.

import { CliError, columns, plural, printableLine, showLogged, typedValue } from '@halley/cli-kit'
import { wallMs } from '@halley/clock'
import {
  encodeValue,
  isPlainObject,
  type ObjectLimits,
  parseDuration,
  showDot,
  VALUE_BYTES,
  type Value
} from '@halley/model'
import {
  createTestNetwork,
  type TestNetwork,
  type TestNode,
  type TestObjects,
  type TestVersion
} from '@halley/testing'
import { createOperatorKey, signCode, type WriteResult } from 'halley'
import { errorIn, showValue } from './show.ts'

const HELP = [
  ['get [PAYLOAD]', 'get the object'],
  ['put VALUE', 'give a value to its onUpdate, such as {add: 2}, 5 or some text'],
  ['delete [PAYLOAD]', 'delete it'],
  [
    'as [USER] [CLAIMS]',
    'act as a user from now on, such as ann {role: "admin"}; without one, as nobody'
  ],
  ['watch', 'show each new state from now on; repeat to stop'],
  ['log', 'show again what the handlers logged, and why they failed'],
  ['replicas', 'show what each node holds of the object'],
  ['rows [PREFIX]', 'show the first rows of an ordered object'],
  ['advance 1h', 'let an hour pass at once'],
  ['split', 'cut the network in two, with copies on both sides'],
  [
    'crash [NODE]',
    'end a node as kill -9 does: this one, or the one that decides about the object'
  ],
  ['heal', 'end the split, and start the nodes that are down'],
  ['n1 [COMMAND]', 'ask node n1 from now on, or only this command'],
  ['reset', 'start over with the saved code'],
  ['help', 'show this list'],
  ['exit', 'end the network, as Ctrl-C and Ctrl-D do']
] as const

/** The command names, for completion. */
export const COMMAND_NAMES: readonly string[] = HELP.map(([usage]) => usage.split(' ')[0] as string)

/** A long wait is split into this many steps, and new log lines are printed after each. */
const STEPS = 100

interface Acting {
  readonly user: string
  readonly claims: object | undefined
}

export interface SessionOptions {
  /** The file of the code, for errors. */
  readonly file: string
  readonly key: string
  /** Whether the object may address other keys, as if an operator had signed its code. */
  readonly signed: boolean
  readonly ordered: boolean
  readonly limits: Partial<ObjectLimits>
  /** The user at the start. */
  readonly actAs?: Acting | undefined
  /** Prints everything other than answers: events, log lines and new states. */
  readonly notify: (text: string) => void
}

export class Session {
  readonly #options: SessionOptions
  readonly #operator = createOperatorKey()
  #network: TestNetwork | undefined
  #code: string | undefined
  /** The name of the node that is asked. */
  #currentNode = 'n0'
  #acting: Acting | undefined
  readonly #down = new Set<string>()
  #isWatching = false
  /** Names of the versions that were shown. */
  readonly #shownVersions = new Set<string>()
  /** The sequence number of the last printed log line, by node. */
  readonly #printed = new Map<string, number>()
  #queue: Promise<unknown> = Promise.resolve()
  #queued = 0
  #isClosed = false

  constructor(options: SessionOptions) {
    this.#options = options
    this.#acting = options.actAs
  }

  /** Whether the object has got code. False while every saved version has failed. */
  get hasCode(): boolean {
    return this.#code !== undefined
  }

  get prompt(): string {
    return `${this.#acting === undefined ? '' : `${printableLine(this.#acting.user)}@`}${this.#currentNode}> `
  }

  /** Executes a command. @returns what to print; may be empty @throws an error with a code */
  type(line: string): Promise<string> {
    return this.#enqueue(async () => this.#execute(line))
  }

  /**
   * Puts new code on the object, which keeps its state. If the code cannot be used, the old one
   * stays.
   * @throws an error with a code
   */
  save(code: string): Promise<WriteResult> {
    return this.#enqueue(async () => {
      if (this.#network === undefined) return this.#begin(code)
      const deployed = await this.#deploy(this.#node, code)
      this.#options.notify('the saved code runs; the object has kept its state')
      return deployed
    })
  }

  /** Advances virtual time, unless a command is running. */
  async pass(ms: number): Promise<void> {
    if (this.#queued === 0) await this.#enqueue(async () => this.#network?.advance(ms))
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#queue
    await this.#network?.close()
  }

  /** Runs `act` after everything that was queued before it, and then prints what has happened. */
  #enqueue<T>(act: () => Promise<T>): Promise<T> {
    this.#queued++
    const turn = this.#queue.then(async () => {
      let hasFailed = true
      try {
        const result = await act()
        hasFailed = false
        return result
      } catch (error) {
        throw errorIn(this.#options.file, error)
      } finally {
        this.#queued--
        this.#printEvents(hasFailed)
      }
    })
    this.#queue = turn.catch(() => {})
    return turn
  }

  /**
   * Prints new log lines, and new states if they are being watched.
   * @param hasFailed whether the command that has just run has thrown
   */
  #printEvents(hasFailed: boolean): void {
    for (const line of this.#lines()) {
      if (line.seq <= (this.#printed.get(line.node) ?? 0)) continue
      this.#printed.set(line.node, line.seq)
      // The failed command reports its own error, so do not print that twice.
      if (!(hasFailed && line.failed)) this.#options.notify(showLogged(line, line.node))
    }
    if (!this.#isWatching) return
    const states = this.#show(
      this.#versions().filter(({ version }) => !this.#shownVersions.has(version))
    )
    if (states !== '') this.#options.notify(states)
  }

  // ── the commands ──

  #execute(line: string): string | Promise<string> {
    const [, word = '', typed = ''] = /^\s*(\S*)\s*(.*?)\s*$/s.exec(line) ?? []
    switch (word.toLowerCase()) {
      case '':
        return ''
      case 'get':
        return this.#get(typed)
      case 'put':
        return this.#put(typed)
      case 'delete':
        return this.#delete(typed)
      case 'as':
        return this.#actAs(typed)
      case 'watch':
        return this.#watch()
      case 'log':
        return this.#lines()
          .map((one) => showLogged(one, one.node))
          .join('\n')
      case 'replicas':
        return this.#replicas()
      case 'rows':
        return this.#rows(typed)
      case 'advance':
        return this.#advance(typed)
      case 'split':
        return this.#split()
      case 'crash':
        return this.#crash(typed)
      case 'heal':
        return this.#heal()
      case 'reset':
        return this.#reset()
      case 'help':
        return columns(HELP)
      default:
        if (/^n\d+$/.test(word)) return this.#at(word, typed)
        throw invalid(`there is no command ${JSON.stringify(word)}; help shows what there is`)
    }
  }

  async #rows(prefix: string): Promise<string> {
    if (!this.#options.ordered)
      throw invalid('only an ordered object has rows; start with --ordered')
    const { rows, count } = await this.#node.ordered.rows(this.#key, { prefix })
    return [
      ...rows.map(({ key, value }) => `${showValue(key)}  ${showValue(value)}`),
      `${rows.length} of ${plural(count, 'row')}`
    ].join('\n')
  }

  async #get(typed: string): Promise<string> {
    const result = await this.#objects().get(this.#key, payloadIn(typed))
    if (!result.found) throw absent()
    return (result.siblings ?? [result]).map(({ value = null }) => showValue(value)).join('\n')
  }

  async #put(typed: string): Promise<string> {
    const value = typedValue(typed)
    if (value === undefined) throw invalid('put needs a value, such as put {add: 2}')
    const result = await this.#objects().put(this.#key, { value, update: true })
    if (result.value !== undefined) return showValue(result.value)
    const made = this.#versions().filter(({ version }) => result.versions.includes(version))
    if (made.length === 0) this.#options.notify('the object stays as it was')
    return this.#show(made)
  }

  async #delete(typed: string): Promise<string> {
    const { found } = await this.#objects().delete(this.#key, payloadIn(typed))
    if (!found) throw absent()
    return ''
  }

  #actAs(typed: string): string {
    const [, user = '', rest = ''] = /^(\S*)\s*(.*)$/s.exec(typed) ?? []
    const claims = typedValue(rest)
    if (claims !== undefined && !isPlainObject(claims))
      throw invalid('claims are an object, such as {role: "admin"}')
    this.#acting = user === '' ? undefined : { user, claims }
    return ''
  }

  async #watch(): Promise<string> {
    this.#isWatching = !this.#isWatching
    // The present versions count as shown, so that only later ones are printed.
    this.#show(this.#versions())
    if (this.#isWatching) return showValue((await this.#state()) ?? null)
    this.#options.notify('new states are not shown any more')
    return ''
  }

  #replicas(): string {
    const rows = this.#copies().flatMap(({ node, versions, local }) =>
      versions.map(({ version, state }, at) => {
        const own = local === undefined || at > 0 ? '' : `, local ${showValue(local)}`
        return `  ${node}  ${version}  ${state === undefined ? DELETED : showValue(state)}${own}`
      })
    )
    return rows.join('\n')
  }

  async #advance(typed: string): Promise<string> {
    const ms = parseDuration(typed)
    const step = Math.max(1_000, Math.ceil(ms / STEPS))
    for (let left = ms; left > 0 && !this.#isClosed; left -= step) {
      await this.#live.advance(Math.min(step, left))
      this.#printEvents(false)
    }
    this.#options.notify(`the clock shows ${new Date(this.#live.time).toISOString()}`)
    return ''
  }

  #split(): string {
    const holders = this.#copies().map(({ node }) => node)
    const up = this.#live.nodes.filter(({ id }) => !this.#down.has(id))
    const inOrder = up.toSorted(
      (a, b) => Number(holders.includes(b.id)) - Number(holders.includes(a.id))
    )
    // The nodes with a copy come first, and the nodes are dealt out in turn. So each half of the
    // partition gets a copy.
    const halfOf = (half: number) => inOrder.filter((_, at) => at % 2 === half)
    this.#live.heal()
    this.#live.partition(halfOf(0))
    const [here, there] = [halfOf(0), halfOf(1)].map((half) => half.map(({ id }) => id).join(' '))
    this.#options.notify(
      `${here} cannot reach ${there}; begin a command with the name of the node to ask`
    )
    return ''
  }

  async #crash(typed: string): Promise<string> {
    const name = typed === '' ? (await this.#objects().inspect(this.#key)).coordinator : typed
    const node = this.#named(name)
    if (!this.#down.has(name)) node.crash()
    this.#down.add(name)
    const next = this.#live.nodes.find(({ id }) => !this.#down.has(id))
    if (this.#currentNode === name && next !== undefined) this.#currentNode = next.id
    this.#options.notify(`${name} is down`)
    return ''
  }

  #heal(): string {
    this.#live.heal()
    for (const name of this.#down) this.#named(name).restart()
    this.#down.clear()
    this.#options.notify('all nodes are up, and reach each other')
    return ''
  }

  async #reset(): Promise<string> {
    if (this.#code === undefined) throw absent()
    await this.#begin(this.#code)
    return ''
  }

  /** Asks another node, for one command or from now on. */
  async #at(name: string, command: string): Promise<string> {
    const before = this.#currentNode
    this.#currentNode = this.#named(name).id
    if (command === '') return ''
    try {
      return await this.#execute(command)
    } finally {
      this.#currentNode = before
    }
  }

  // ── the network ──

  get #key(): string {
    return this.#options.key
  }

  get #live(): TestNetwork {
    if (this.#network === undefined) throw absent()
    return this.#network
  }

  get #node(): TestNode {
    return this.#named(this.#currentNode)
  }

  /** The object's key space at a node, for the current user. */
  #objects(node = this.#node): TestObjects {
    const client =
      this.#acting === undefined ? node : node.as(this.#acting.user, this.#acting.claims)
    return this.#options.ordered ? client.ordered : client
  }

  #views(network: TestNetwork): TestNetwork['ordered'] {
    return this.#options.ordered ? network.ordered : network
  }

  #named(name: string): TestNode {
    const { nodes } = this.#live
    const node = nodes.find(({ id }) => id === name)
    if (node !== undefined) return node
    throw invalid(
      `there is no node ${JSON.stringify(name)}, only ${nodes.map(({ id }) => id).join(', ')}`
    )
  }

  /** Starts a new network with the object. */
  async #begin(code: string): Promise<WriteResult> {
    const network = await createTestNetwork({
      story: false,
      // In a cluster with a secret, every node may deploy and delete.
      secrets: ['session'],
      limits: this.#options.limits,
      time: this.#network?.time ?? wallMs(),
      operatorKeys: this.#options.signed ? [this.#operator.publicKey] : []
    })
    const [first] = network.nodes as [TestNode]
    const deployed = await this.#deploy(first, code).catch(async (error: unknown) => {
      await network.close()
      throw error
    })
    for (const kept of [this.#down, this.#shownVersions, this.#printed]) kept.clear()
    await this.#network?.close()
    this.#network = network
    this.#currentNode = first.id
    return deployed
  }

  /** Gives the object this code. */
  async #deploy(node: TestNode, code: string): Promise<WriteResult> {
    const { signed } = this.#options
    const signature = signed ? { signature: signCode(code, this.#operator.privateKey) } : {}
    // For a client with an address, the node returns its warnings, and does not print them.
    const options = { code, ...signature, address: '127.0.0.1' }
    const deployed = await this.#objects(node).deploy(this.#key, options)
    this.#code = code
    return deployed
  }

  /** The state of the latest version. */
  async #state(): Promise<Value | undefined> {
    const latest = (await this.#objects().inspect(this.#key)).versions.at(-1)
    const held = this.#versions().find(({ version }) => latest && version === showDot(latest.dot))
    return held?.state
  }

  /** What each node holds of the object. */
  #copies() {
    return this.#views(this.#live).replicas(this.#key)
  }

  #lines(): ReturnType<TestNetwork['logs']> {
    return this.#network === undefined ? [] : this.#views(this.#network).logs(this.#key)
  }

  /** All versions that some node holds, each once. */
  #versions(): TestVersion[] {
    if (this.#network === undefined) return []
    const held = this.#copies().flatMap(({ versions }) => versions)
    return [...new Map(held.map((one) => [one.version, one])).values()]
  }

  /** The states of these versions, which then count as shown. */
  #show(versions: readonly TestVersion[]): string {
    for (const { version } of versions) this.#shownVersions.add(version)
    if (
      versions.some(
        ({ state = null }) => encodeValue(state, 'the state', Infinity).length > VALUE_BYTES
      )
    )
      this.#options.notify(
        'warning: the state is above 100 KB. Each event reads all of it, and it cannot exceed 1 MiB'
      )
    return versions
      .map(({ state }) => (state === undefined ? DELETED : showValue(state)))
      .join('\n')
  }
}

const DELETED = 'deleted'

function absent(): CliError {
  return new CliError(
    'NOT_FOUND',
    'there is no object: save the file with valid code, or type reset'
  )
}

function invalid(message: string): CliError {
  return new CliError('REQUEST_INVALID', message)
}

function payloadIn(typed: string): { payload?: Value } {
  const payload = typedValue(typed)
  return payload === undefined ? {} : { payload }
}
