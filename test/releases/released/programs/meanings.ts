// Classes whose meaning depends on the release that compiles them (meanings.test.ts). As a command,
// it records the bundles of releases:
//
//   node test/releases/released/programs/meanings.ts CHECKOUT_OF_0.4.0 CHECKOUT_OF_0.5.0
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import process from 'node:process'
import { pathToFileURL } from 'node:url'
import { gzipSync } from 'node:zlib'
import type { readObject } from '@halley/aso'
import { compile } from './run.ts'

const TABLE = `import { Refusal, Room } from 'halley-dht/object'
export default class Table extends Room {
  async onJoin() { if (await comet.object<any>('rounds', 'played').read()) throw new Refusal('HAS_BEGUN') }
}`

const postWith = (members: string): string => `import { indexes, query } from 'halley-dht/object'
export default class Post {
  rank = 0
  static indexes = indexes({ all: { key: ['rank'] } })
  static async ids() { return (await query(Post, 'all')).items.map(({ id }) => id) }
  save(rank: number) { this.rank = rank }
  ${members}
}`

export const RECORDING = join(import.meta.dirname, 'meanings.json.gz')

export type Bundles = Record<'table' | 'post' | 'failingPost' | 'failingElsewhere', string>

export async function bundlesBy(read: typeof readObject): Promise<Bundles> {
  const versions = [
    TABLE,
    postWith(''),
    postWith("onUpgrade() { if (this.rank++ === 1) throw new Error('no') }"),
    postWith(
      "note = ''; onUpgrade() { if (this.rank < 3) throw new Error('no'); this.note = 'new' }"
    )
  ]
  const [table = '', post = '', failingPost = '', failingElsewhere = ''] = await compile(read, {
    versions,
    calls: []
  })
  return { table, post, failingPost, failingElsewhere }
}

if (process.argv[1] === import.meta.filename) {
  const recorded: Bundles[] = []
  for (const checkout of process.argv.slice(2))
    recorded.push(
      await bundlesBy(
        (await import(pathToFileURL(join(checkout, 'dist/object.js')).href)).readObject
      )
    )
  writeFileSync(RECORDING, gzipSync(JSON.stringify(recorded)))
}
