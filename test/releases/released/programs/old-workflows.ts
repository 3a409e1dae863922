// Workflows under the rules of 0.3 and 0.4, for the tests of the engines that stored runs need.
// Release 0.9.0 was the last that could compile them, so its bundles are recorded, by the hash of
// their source.
//
// After changing a source, run its test file alone with RECORD_WITH set to a built checkout of
// 0.9.0.
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { gunzipSync, gzipSync } from 'node:zlib'
import { sha256 } from '@halley/model'
import { declaredRules, RULES } from '@halley/sandbox/rules'

const RECORDING = join(import.meta.dirname, 'old-workflows.json.gz')
const bundles: Record<string, string> = JSON.parse(gunzipSync(readFileSync(RECORDING)).toString())

/** The bundle that 0.9.0 has made of this source. */
export async function oldBundle(source: string): Promise<string> {
  const hash = sha256(source)
  bundles[hash] ??= await record(hash, source)
  return bundles[hash]
}

async function record(hash: string, source: string): Promise<string> {
  const checkout = process.env.RECORD_WITH
  if (checkout === undefined) throw new Error(`no bundle is recorded for this source:\n${source}`)
  const { readObject } = await import(pathToFileURL(join(checkout, 'dist/object.js')).href)
  using folder = mkdtempDisposableSync(join(tmpdir(), 'halley-class-'))
  const file = join(folder.path, 'class.ts')
  writeFileSync(file, source)
  const code: string = await readObject(file)
  writeFileSync(RECORDING, gzipSync(JSON.stringify({ ...bundles, [hash]: code })))
  return code
}

/**
 * A stored bundle as if its file had named its rules. Otherwise only an import brings it into a
 * cluster.
 */
export function withNamedRules(code: string): string {
  const name = nameOf(declaredRules(code))
  return code.replace(
    /(?<=\.define\(.*,)\w+_exports(?=\))/,
    (exported) => `{...${exported},rules:'${name}'}`
  )
}

/** A compiler for this revision. It adds `export const rules` to the first line of the source. */
export function under(rules: number): (source: string) => Promise<string> {
  return (source) => oldBundle(`export const rules = '${nameOf(rules)}'; ${source}`)
}

function nameOf(rules: number): string {
  return rules === RULES.first ? '0.3' : '0.4'
}
