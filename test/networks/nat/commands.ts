// Runs the manual's commands at machines of the simulated Internet.
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Internet, Machine } from '../../support/internet.ts'
import { LAUNCHER } from '../../support/program.ts'
import { until } from '../../support/wait.ts'

/** A command compiles its sources first, which takes a busy machine over a minute. */
const START_MS = 180_000

/** What the first group of the pattern matches on a page of the manual. */
export function quote(page: string, pattern: RegExp): string {
  const [, text] =
    pattern.exec(readFileSync(new URL(`../../../docs/${page}`, import.meta.url), 'utf8')) ?? []
  return text ?? assert.fail(`${page} has nothing like ${pattern}`)
}

/** Makes a temporary folder, which is removed when this process ends. */
export function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'halley-machine-'))
  process.once('exit', () => rmSync(folder, { recursive: true }))
  return folder
}

/** Runs `halley` with these words, and waits until it has printed all the expected texts. */
export async function startHalley(
  internet: Internet,
  machine: Machine,
  words: string,
  expected: readonly string[],
  folder = newFolder()
): Promise<ChildProcess> {
  const child = internet.start(
    machine,
    ['-C', folder, process.execPath, LAUNCHER, ...words.split(' ')],
    'env'
  )
  let printed = ''
  child.stdout!.on('data', (bytes) => (printed += bytes))
  await until(
    () => expected.every((text) => printed.includes(text)),
    () => `${expected.join(' and ')} in: ${printed}`,
    START_MS
  )
  return child
}
