// Makes the mutants of some lines, with the instrumenter of StrykerJS, and activates one at a time
// in the current folder.
//
// The instrumenter puts all mutants of a file behind switches, which a variable of the environment
// sets. So the compile cache and the launcher's bundle stay valid from one mutant to the next. The
// switches also count which mutants are reached (probe.ts). Code that runs in the sandbox or in a
// browser can neither read the variable nor report, so there each mutant is written into the text.
import { readFileSync, writeFileSync } from 'node:fs'
import { INSTRUMENTER_CONSTANTS } from '@stryker-mutator/api/core'
import { Instrumenter } from '@stryker-mutator/instrumenter'

/** Files that run in the sandbox or in a browser, whose mutants are written into the text. */
const IS_TEXT = /\/guest\/.*\.js$|\.aso\.[jt]s$|^examples\/|\/console\/src\/(page|worker)\//

/** A class of an application is known by what it imports. */
const IS_CLASS = /^import .* from 'halley-dht\/object'$/m

export interface Mutant {
  readonly id: string
  readonly file: string
  readonly line: number
  readonly original: string
  readonly replacement: string
  /** The whole file with this mutant, if it has no switch. */
  readonly text?: () => string
}

/**
 * Overwrites the files with their instrumented form, and returns the mutants.
 * @param lines the lines to mutate, by file and counted from 1
 * @param asText gives no mutant a switch (`--text`)
 */
export async function plant(
  lines: ReadonlyMap<string, readonly number[]>,
  asText = false
): Promise<Mutant[]> {
  const sources = new Map([...lines.keys()].map((file) => [file, readFileSync(file, 'utf8')]))
  const isText = (file: string) => asText || IS_TEXT.test(file) || IS_CLASS.test(sources.get(file)!)
  const { files, mutants } = await new Instrumenter(SILENT).instrument(
    [...lines].map(([name, own]) => ({ name, content: sources.get(name)!, mutate: rangesOf(own) })),
    // Most strings are messages, whose wording no test should assert. A pattern yields dozens of
    // mutants, which would crowd out the others.
    {
      plugins: null,
      legacyDecorators: false,
      ignorers: [],
      excludedMutations: ['StringLiteral', 'Regex']
    }
  )
  for (const { name, content } of files) if (!isText(name)) writeFileSync(name, content)
  return mutants
    .filter(({ status }) => status !== 'Ignored')
    .map(({ id, fileName: file, location, replacement, mutatorName }) => {
      const source = sources.get(file)!
      const [start, end] = [offsetOf(source, location.start), offsetOf(source, location.end)]
      // A mutant may replace `&&` by `||`, which binds less tightly and so needs parentheses.
      const inserted = mutatorName === 'LogicalOperator' ? `(${replacement})` : replacement
      const text = () => source.slice(0, start) + inserted + source.slice(end)
      const line = location.start.line + 1
      return {
        id,
        file,
        line,
        original: source.slice(start, end),
        replacement,
        ...(isText(file) && { text })
      }
    })
}

/** Runs `action`. The mutant is active in the processes that it starts. */
export async function withMutant<T>(
  { id, file, text }: Mutant,
  action: () => Promise<T>
): Promise<T> {
  const before = readFileSync(file)
  if (text) writeFileSync(file, text())
  process.env[INSTRUMENTER_CONSTANTS.ACTIVE_MUTANT_ENV_VARIABLE] = id
  try {
    return await action()
  } finally {
    delete process.env[INSTRUMENTER_CONSTANTS.ACTIVE_MUTANT_ENV_VARIABLE]
    if (text) writeFileSync(file, before)
  }
}

const [no, nothing] = [() => false, () => {}]
const SILENT = {
  ...{ isTraceEnabled: no, isDebugEnabled: no, isInfoEnabled: no },
  ...{ isWarnEnabled: no, isErrorEnabled: no, isFatalEnabled: no },
  ...{ trace: nothing, debug: nothing, info: nothing },
  ...{ warn: console.warn, error: console.error, fatal: console.error }
}

/**
 * A mutant has to lie within one range, so adjacent lines are joined. Stryker counts lines from 0.
 */
function rangesOf(lines: readonly number[]) {
  const all = new Set(lines)
  return lines
    .filter((line) => !all.has(line - 1))
    .map((first) => {
      let last = first
      while (all.has(last + 1)) last++
      return {
        start: { line: first - 1, column: 0 },
        end: { line: last - 1, column: Number.MAX_SAFE_INTEGER }
      }
    })
}

function offsetOf(text: string, { line, column }: { line: number; column: number }): number {
  return text.split('\n', line).reduce((sum, { length }) => sum + length + 1, column)
}
