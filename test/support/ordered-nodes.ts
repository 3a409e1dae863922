// Real nodes with data folders, for the tests of ordered objects. Few groups and short times keep
// the tests cheap.
import assert from 'node:assert/strict'
import { mkdtempSync } from 'node:fs'
import { readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openLmdbStorage } from '@halley/storage'
import {
  type CreateNodeOptions,
  createNode,
  type GroupView,
  type HalleyNode
} from '../../packages/interfaces/library/src/index.ts'
import { eventually, LIMIT_MS, until } from './wait.ts'

/** An object that answers each put with the next number. */
export const TICKETS =
  'export default { n: 0, onGet() { return this.n }, onUpdate() { comet.answer(++this.n); return this } }'

const TUNING = {
  orderedGroups: 2,
  heartbeatMs: 100,
  electionMs: 600,
  requestTimeoutMs: LIMIT_MS,
  gossipEveryMs: 100,
  sweepEveryMs: 500,
  partitions: 64
}

/** For a node whose requests are expected to fail. */
export const IMPATIENT: CreateNodeOptions = { tuning: { requestTimeoutMs: 1_500 } }

/** The value that `damage` looks for in the data file. */
export const PRECIOUS = 'a value that can be found in the file'

/** Flips a bit in each occurrence of `PRECIOUS` in the data file of a stopped node. */
export async function damage(folder: string): Promise<void> {
  // Opening the database moves its last writes into the data file.
  await (await openLmdbStorage({ folder })).close()
  const file = join(folder, 'halley.mdb')
  const content = await readFile(file)
  assert.ok(content.includes(PRECIOUS))
  for (let at = content.indexOf(PRECIOUS); at >= 0; at = content.indexOf(PRECIOUS))
    content[at]! ^= 1
  await writeFile(file, content)
}

/** Nodes are called by letters, and each has the data folder of its name. */
export class Nodes {
  readonly #folder = mkdtempSync(join(tmpdir(), 'halley-ordered-'))
  readonly #options: CreateNodeOptions
  readonly #running = new Map<string, HalleyNode>()
  readonly #events = new Map<string, string[]>()

  constructor(options: CreateNodeOptions = {}) {
    this.#options = options
  }

  /** The nodes that run. */
  get all(): HalleyNode[] {
    return [...this.#running.values()]
  }

  at(name: string): HalleyNode {
    return this.#running.get(name) ?? assert.fail(`${name} does not run`)
  }

  nameOf(id: string | undefined): string {
    return (
      [...this.#running].find(([, node]) => node.id === id)?.[0] ??
      assert.fail(`${id} does not run`)
    )
  }

  folderOf(name: string): string {
    return join(this.#folder, name)
  }

  /** Whether the node has logged the event since its last start. */
  logged(name: string, event: string): boolean {
    return this.#events.get(name)?.includes(event) === true
  }

  /** Starts nodes one after another. By default each joins those that run. */
  async start(names: string, options: CreateNodeOptions = {}): Promise<void> {
    for (const name of names) {
      const events: string[] = []
      this.#events.set(name, events)
      const node = await createNode({
        data: this.folderOf(name),
        workers: 0,
        bootstrap: this.all.flatMap((other) => other.addresses()),
        log: ({ event }) => events.push(event),
        ...this.#options,
        ...options,
        tuning: { ...TUNING, ...this.#options.tuning, ...options.tuning }
      })
      this.#running.set(name, node)
      await until(
        () => this.all.every((one) => one.status().peers >= this.all.length - 1),
        `${name} to join`
      )
    }
  }

  /** Stops nodes at the same time. Default: all. */
  async stop(names: Iterable<string> = this.#running.keys()): Promise<void> {
    const stopping = [...names].map((name) => {
      const node = this.at(name)
      this.#running.delete(name)
      return node.stop()
    })
    await Promise.all(stopping)
  }

  /** Waits until all groups serve, and have this many members that run and are current. */
  async whole(members = 3): Promise<readonly GroupView[]> {
    const ids = this.all.map(({ id }) => id)
    const isWhole = (group: GroupView): boolean =>
      group.state === 'serving' &&
      group.outgoing === undefined &&
      group.members.length === members &&
      group.members.every(({ node, state }) => state === 'current' && ids.includes(node))
    let groups: readonly GroupView[] = []
    const check = async (): Promise<boolean> => {
      groups = await (this.all[0] as HalleyNode).ordered.groups()
      return groups.length > 0 && groups.every(isWhole)
    }
    await until(check, () => `whole groups among ${ids}; they are ${JSON.stringify(groups)}`)
    return groups
  }

  /**
   * Waits until no group has changed its leader for 4.5 s. Leadership spreads over the nodes once a
   * group's members have been the same for three seconds.
   */
  async settled(): Promise<void> {
    let [former, since] = ['', 0]
    await until(async () => {
      const leaders = (await this.whole()).map(({ leader }) => leader).join()
      if (leaders !== former) [former, since] = [leaders, Date.now()]
      return Date.now() - since > 4_500
    }, 'the leaders to stay')
  }

  /** Waits until a ring has every node, creates the object `tickets`, and waits for `whole`. */
  async found(members = 3): Promise<void> {
    const knowsAll = (node: HalleyNode): boolean =>
      (node.ring()?.members.length ?? this.all.length) >= this.all.length
    await until(() => this.all.every(knowsAll), 'all nodes to be in the ring')
    await eventually(() => (this.all[0] as HalleyNode).ordered.deploy('tickets', { code: TICKETS }))
    await this.whole(members)
  }

  /**
   * Restarts the leader of the first group with `PRECIOUS` damaged on its disk. Returns its name.
   */
  async damageLeader(): Promise<string> {
    const leader = this.nameOf((await this.at('a').lookup('ordered group 0'))[0])
    await this.stop(leader)
    await damage(this.folderOf(leader))
    await this.start(leader)
    return leader
  }

  /** The next number of the object `tickets`. */
  async draw(name: string, idempotencyKey?: string): Promise<unknown> {
    const options = idempotencyKey === undefined ? {} : { idempotencyKey }
    return (await this.at(name).ordered.put('tickets', { value: 0, update: true, ...options }))
      .value
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
    await rm(this.#folder, { recursive: true, force: true })
  }
}
