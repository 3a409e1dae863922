// The two libraries of one version that programs use, at each step of a rolling upgrade: the
// client, which talks HTTP, and a visiting node. Both must read what the other wrote, at this step
// and the one before.
import type { Client } from '@halley/client'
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

export class Libraries implements AsyncDisposable {
  readonly #network: Network
  readonly #version: string
  readonly #client: Client
  readonly #visitor: HalleyNode | undefined
  readonly #keys: string[] = []

  private constructor(network: Network, version: string, client: Client, visitor?: HalleyNode) {
    this.#network = network
    this.#version = version
    this.#client = client
    this.#visitor = visitor
  }

  static async connect(network: Network, version: string, checkout: string): Promise<Libraries> {
    const { createClient } = await importFrom<typeof import('@halley/client')>(
      checkout,
      'dist/client.js'
    )
    const { createNode } = await importFrom<typeof import('halley')>(checkout, 'dist/index.js')
    // A ring has no visiting nodes.
    const visitor =
      network.placement === 'ring'
        ? undefined
        : await createNode({ bootstrap: network.addresses, visitor: true, workers: 0, log() {} })
    return new Libraries(network, version, createClient({ nodes: network.urls }), visitor)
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
    this.#client.close()
    await this.#visitor?.stop()
  }
}
