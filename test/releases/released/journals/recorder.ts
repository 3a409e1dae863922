// What record.ts and record-streams.ts share: their arguments, the release's modules, and the
// saving.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { toJson, type Value } from '@halley/model'
import { importFrom } from '../../upgrade/checkout.ts'

const [checkout, commit, rules] = process.argv.slice(2)
assert.ok(checkout && commit, 'the arguments are CHECKOUT COMMIT [RULES]')

export const released = <Module>(path: string): Promise<Module> => importFrom(checkout, path)

export const { classCode } = await released<typeof import('../../../support/class-code.ts')>(
  'test/support/class-code.ts'
)

/** A workflow of this folder, with the rules that the command line names. */
export function sourceOf(file: string): string {
  const text = readFileSync(join(import.meta.dirname, file), 'utf8')
  return rules === undefined ? text : `${text}\nexport const rules = '${rules}'`
}

export function save(suffix: string, recording: object): void {
  const name = rules === undefined ? commit : `${commit}-${rules}`
  const text = JSON.stringify(toJson(recording as Value))
  writeFileSync(join(import.meta.dirname, `${name}${suffix}.json.gz`), gzipSync(text, { level: 9 }))
}
