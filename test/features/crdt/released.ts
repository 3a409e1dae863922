// Classes as a cluster has stored them: compiled and exported, and recorded in the archive beside
// this file. The tests in this folder use them to check how stored code behaves.
import { readFileSync } from 'node:fs'
import { gunzipSync } from 'node:zlib'
import type { ExportedVersion } from '@halley/local-client'
import { fromJson } from '@halley/model'
import type { TestNode } from '../../../packages/measuring/testing/src/index.ts'

type Exported = readonly { readonly key: string; readonly versions: ExportedVersion[] }[]

interface Recording {
  readonly classes: Record<
    'default' | 'own' | 'inherited' | 'untyped' | 'board' | 'laterBoard',
    { readonly source: string; readonly code: string }
  >
  /**
   * The catalog and its sources, with `board` and `laterBoard` as the versions of the class
   * `board`.
   */
  readonly ordered: Exported
  /** The instance `board/one`, in the first version and with one vote. */
  readonly plain: Exported
}

const text = gunzipSync(readFileSync(new URL('1812450b.json.gz', import.meta.url))).toString()
const recording = fromJson(JSON.parse(text)) as unknown as Recording

export const CLASSES = recording.classes

export async function importBoard(node: TestNode): Promise<void> {
  for (const { key, versions } of recording.ordered) await node.ordered.import(key, versions)
  for (const { key, versions } of recording.plain) await node.import(key, versions)
}
