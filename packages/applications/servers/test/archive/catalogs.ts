// The catalogs of an archive in a simulated network.
import { Readable } from 'node:stream'
import type { TestNetwork } from 'halley-dht/testing'
import { Archive } from '../../src/archive/archive.ts'
import { Catalog, type OpenRepository } from '../../src/archive/catalog.ts'

export async function names(repository: OpenRepository, prefix = 'data/'): Promise<string[]> {
  return Readable.from(repository.list(prefix))
    .map(({ name }) => name)
    .toArray()
}

export const catalogsOf = ({ nodes }: TestNetwork) =>
  nodes.map((node) => new Catalog(node, new Archive(node)))
