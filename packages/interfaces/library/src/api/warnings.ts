// Adds the linter's findings to the result of a put or a deploy. It is apart from linter.ts,
// because the test network uses it too, also in a browser.
import type { Warning } from '@halley/aso/lint'
import { type PutOptions, type WriteResult, warnAuthor } from '@halley/local-client'
import type { ObjectStore } from './api.ts'

export type Findings = readonly Warning[]
type Lint = (code: string, options: PutOptions) => Findings | Promise<Findings>
export type Writes = Pick<ObjectStore, 'put' | 'deploy'>

/** The most characters that are checked, without and with the source map. */
const MAX_CHARACTERS = { program: 64 * 1024, all: 512 * 1024 }
const SOURCE_MAP = /\n\/\/# sourceMappingURL=\S*\n?$/
const MAX_WARNINGS = 20

/**
 * This warning is returned, but not printed: the size is no fault of the code, which may be
 * Halley's own.
 */
const TOO_LARGE = {
  message: 'a node does not check code above 64 KiB for pitfalls: "halley try" does'
}

/** The store's `put` and `deploy`, which add the linter's warnings, and print them. */
export function withWarnings(store: Writes, lint: Lint, { isOrdered = false } = {}): Writes {
  // Warnings about merges are dropped for an ordered object, which never merges.
  const applying: Lint = async (code, options) =>
    (await lint(code, options)).filter(({ isAboutMerges }) => !(isAboutMerges && isOrdered))
  const checked = (writing: Promise<WriteResult>, options: PutOptions | undefined) =>
    options?.code === undefined ? writing : addWarnings(writing, options.code, options, applying)
  return {
    put: (key, options) => checked(store.put(key, options), options),
    deploy: (key, options) => checked(store.deploy(key, options), options)
  }
}

async function addWarnings(
  writing: Promise<WriteResult>,
  code: string,
  options: PutOptions,
  lint: Lint
): Promise<WriteResult> {
  const written = await writing
  const isTooLarge =
    code.length > MAX_CHARACTERS.all || programIn(code).length > MAX_CHARACTERS.program
  const findings = isTooLarge ? [] : await lint(code, options)
  const warnings: Warning[] = findings.map(({ isAboutMerges: _, ...warning }) => warning)
  warnAuthor(
    options,
    warnings.map(({ message }) => message)
  )
  if (isTooLarge) warnings.push({ ...TOO_LARGE })
  return warnings.length === 0 ? written : { ...written, warnings }
}

/** The code without its source map. */
export function programIn(code: string): string {
  return code.replace(SOURCE_MAP, '')
}

/**
 * What a node reports about a program.
 * @param placed the linter's warnings, at their places in the author's files
 */
export function findingsOf(placed: readonly Warning[]): Findings {
  const warnings = [...placed]
  const omitted = warnings.splice(MAX_WARNINGS).length
  if (omitted > 0)
    warnings.push({ message: `"halley try" shows ${omitted} more of these warnings` })
  return warnings
}
