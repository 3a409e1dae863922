// Asks git for the files of the checkout in the current folder, and for the lines that a change has
// touched.
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'

function git(...words: readonly string[]): string {
  const options = { encoding: 'utf8', stdio: 'pipe', maxBuffer: Number.POSITIVE_INFINITY } as const
  return execFileSync('git', ['-c', 'core.quotePath=false', ...words], options)
}

const names = (command: string, ...words: readonly string[]) =>
  git(command, '-z', ...words)
    .split('\0')
    .slice(0, -1)

const untracked = () => names('ls-files', '--others', '--exclude-standard')

/** All files that git does not ignore, committed or not. */
export function checkedOutFiles(): string[] {
  return [...names('ls-files').filter((file) => existsSync(file)), ...untracked()]
}

/** Without `to`, a change ends with the working tree. */
export interface Range {
  readonly from: string
  readonly to?: string
}

/**
 * Reads `A..B`, `A..` or `A`. The default is all that this branch and the working tree add to
 * `main`.
 * @throws Error if git does not know a commit
 */
export function rangeOf(text?: string): Range {
  const find = (...words: readonly string[]) =>
    spawnSync('git', words, { encoding: 'utf8' }).stdout?.trim()
  if (text === undefined) return { from: find('merge-base', 'HEAD', 'main') || 'HEAD' }
  const [from = '', to] = text.split('..')
  for (const name of to ? [from, to] : [from])
    if (!find('rev-parse', '--verify', '--quiet', `${name}^{commit}`))
      throw new Error(
        `"${name}" is no commit. Write a range as A..B, or as A.. to end with the working tree.`
      )
  return to ? { from, to } : { from }
}

/** Includes the files that were removed. A renamed file appears under both names. */
export function changedFiles({ from, to }: Range): string[] {
  const changed = names('diff', '--name-only', '--no-renames', from, ...(to ? [to] : []), '--')
  return to ? changed : [...changed, ...untracked()]
}

/**
 * The lines of the working tree that the change wrote, by file and counted from 1. Lines that were
 * changed again later are left out.
 */
export function changedLines({ from, to }: Range): Map<string, number[]> {
  const later = to ? linesSince(to) : undefined
  return new Map(
    [...linesSince(from)].map(([file, lines]) => [
      file,
      [...lines.difference(later?.get(file) ?? new Set())]
    ])
  )
}

export function allLines(file: string): number[] {
  return Array.from(readFileSync(file, 'utf8').split('\n'), (_, at) => at + 1)
}

function linesSince(commit: string): Map<string, Set<number>> {
  const lines = new Map(untracked().map((file) => [file, new Set(allLines(file))]))
  const diff = git(
    'diff',
    '-U0',
    '-M',
    '-l0',
    '--no-color',
    '--no-ext-diff',
    '--no-prefix',
    commit,
    '--'
  )
  for (const part of diff.split(/^diff --git /m)) {
    const file = /^\+\+\+ (.*?)\t?$/m.exec(part)?.[1]
    if (file === undefined || file === '/dev/null') continue
    const hunks = [...part.matchAll(/^@@ \S+ \+(\d+)(?:,(\d+))? @@/gm)]
    const added = hunks.flatMap(([, first, count = 1]) =>
      Array.from({ length: Number(count) }, (_, at) => Number(first) + at)
    )
    lines.set(file, new Set(added))
  }
  return lines
}
