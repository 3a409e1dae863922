// The two libraries of one version that programs use, at each step of a rolling upgrade: the
// client, which talks HTTP, and a visiting node. Both must read what the other wrote, at this step
// and the one before. The client also keeps adding entries to an owned key.
import assert from 'node:assert/strict'
import type { Client, User } from '@halley/client'
import type { HalleyNode } from 'halley'
import { eventually } from '../../support/wait.ts'
import { importFrom } from './checkout.ts'
import type { Network } from './network.ts'

/** What both libraries offer alike. */
interface Library extends Space {
  readonly ordered: Space
  object(name: string, id: string): { add(given: null, at: Date): Promise<[count: number]> }
}

interface Space {
  put(key: string, options: { value: string }): Promise<unknown>
  get(key: string): Promise<{ readonly value?: unknown }>
}

type ClientModule = typeof import('@halley/client')

export class Libraries implements AsyncDisposable {
  readonly #network: Network
  readonly #version: string
  readonly #client: Client
  readonly #visitor: HalleyNode | undefined
  readonly #keys: string[] = []
  readonly #ownedKey: string
  /** A client of the owner for each node. */
  readonly #owners: ReadonlyMap<string, Client>
  readonly #entries: string[] = []

  private constructor(
    network: Network,
    version: string,
    { createClient }: ClientModule,
    user: User,
    visitor?: HalleyNode
  ) {
    this.#network = network
    this.#version = version
    this.#client = createClient({ nodes: network.urls })
    this.#ownedKey = `${user.id}/book`
    this.#owners = new Map(network.urls.map((url) => [url, createClient({ nodes: [url], user })]))
    this.#visitor = visitor
  }

  static async connect(network: Network, version: string, checkout: string): Promise<Libraries> {
    const module = await importFrom<ClientModule>(checkout, 'dist/client.js')
    const { createNode } = await importFrom<typeof import('halley')>(checkout, 'dist/index.js')
    // A ring has no visiting nodes.
    const visitor =
      network.placement === 'ring'
        ? undefined
        : await createNode({ bootstrap: network.addresses, visitor: true, workers: 0, log() {} })
    return new Libraries(network, version, module, await module.createUser(), visitor)
  }

  async use(): Promise<void> {
    const libraries = [this.#client, this.#visitor].filter(Boolean) as unknown as Library[]
    for (const library of libraries) await this.#write(library)
    for (const library of libraries)
      for (const key of this.#keys.slice(-2 * libraries.length))
        for (const space of [library, library.ordered]) {
          const { value } = await eventually(() => space.get(key))
          this.#network.expect(`what a library reads as ${key}`, value, key)
        }
    const [first] = this.#owners.values()
    // The other clients of the owner now know outdated rules.
    await eventually(() => first!.owned.share(this.#ownedKey, { writers: [] }))
    await Promise.all(this.#owners.keys().map((url) => this.addEntry(url)))
  }

  /** Adds an entry to the owned key, through this node. */
  async addEntry(url: string): Promise<void> {
    const name = crypto.randomUUID()
    await eventually(() => this.#owners.get(url)!.owned.put(this.#ownedKey, name, { name }))
    this.#entries.push(name)
  }

  /** Waits until every node shows all entries of the owned key. */
  async checkEntries(): Promise<void> {
    for (const owner of this.#owners.values())
      await eventually(async () => {
        const { entries } = await owner.owned.get(this.#ownedKey)
        assert.deepEqual(entries.map(({ value }) => value).sort(), this.#entries.toSorted())
      })
  }

  async #write(library: Library): Promise<void> {
    const key = `library-${this.#version}-${this.#keys.length}`
    for (const space of [library, library.ordered])
      await eventually(() => space.put(key, { value: key }))
    this.#keys.push(key)
    // Each attempt has an instance of its own, because a call that timed out may have taken effect.
    const [count] = await eventually(() =>
      library.object('till', crypto.randomUUID()).add(null, new Date(0))
    )
    this.#network.expect(`the first call of an instance beside ${key}`, count, 1)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const client of [this.#client, ...this.#owners.values()]) client.close()
    await this.#visitor?.stop()
  }
}
