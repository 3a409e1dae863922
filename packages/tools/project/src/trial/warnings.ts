// Checks code for the mistakes that `halley try` warns about. Used by the commands that send code
// to nodes.
import { dirname, join } from 'node:path'
import { printableLine, showWarnings, type Terminal } from '@halley/cli-kit'
import { HIGHEST_OBJECT_LIMITS, warningsIn } from '@halley/model'
import type { Sandbox } from '@halley/sandbox'
import { runEvent, TRIAL_SANDBOX, type Warning, warningsAbout } from '@halley/testing/trial'

/**
 * The warnings about the code. It is loaded in a sandbox of this process, because only that reveals
 * all its handlers. Code that does not load gets no warnings: the node will refuse it.
 */
export async function check(code: string, isOrdered = false): Promise<Warning[]> {
  const outcome = await load(code)
  return outcome.ok ? warningsAbout(code, outcome, isOrdered) : []
}

/**
 * Prints the warnings about the code that a command stores, if any. With `--json`, the command adds
 * the result to its output instead.
 */
export async function warnAbout(
  file: string | undefined,
  code: string | undefined,
  {
    json,
    ordered
  }: { readonly json?: boolean | undefined; readonly ordered?: boolean | undefined },
  terminal: Terminal
): Promise<{ warnings?: Warning[] }> {
  if (file === undefined || code === undefined) return {}
  const warnings = await check(code, ordered)
  const notes = warnings.map((warning) => `note: ${showWarning(file, warning)}`)
  if (!json) for (const line of [...showWarnings(warningsIn(code)), ...notes]) terminal.err(line)
  return warnings.length === 0 ? {} : { warnings }
}

/**
 * Adds the warnings in a node's answer to those of `warnAbout`, and prints the new ones. A node may
 * find more, because some warnings depend on how the object is stored.
 * @param answered the `warnings` of the answer
 */
export function withNodeWarnings(
  file: string | undefined,
  { warnings: known = [] }: { readonly warnings?: readonly Warning[] },
  answered: unknown,
  { json }: { readonly json?: boolean | undefined },
  terminal: Terminal
): { warnings?: Warning[] } {
  const shown = new Set(known.map(({ message }) => message))
  const ofNode: Warning[] = Array.isArray(answered) ? answered : []
  // If a node has skipped some checks, one of its warnings recommends "halley try". That warning is
  // dropped, because this command has just made those checks.
  const added = ofNode.filter(
    ({ message }) => !shown.has(message) && !message.includes('"halley try"')
  )
  if (!json)
    for (const warning of added) terminal.err(`note: ${showWarning(file ?? 'the code', warning)}`)
  const warnings = [...added, ...known]
  return warnings.length === 0 ? {} : { warnings }
}

/** Loads the code with the highest limits, so that it fails only if every node would refuse it. */
async function load(code: string) {
  const trial = { event: 'load', deployed: true } as const
  const { outcome } = await withSandbox((sandbox) =>
    runEvent(sandbox, code, 'object.aso.js', trial, HIGHEST_OBJECT_LIMITS)
  )
  return outcome
}

/**
 * Runs `work` with a sandbox in this process. The sandbox is loaded only here, so that the other
 * commands start faster.
 */
export async function withSandbox<T>(work: (sandbox: Sandbox) => Promise<T>): Promise<T> {
  const { createSandbox } = await import('@halley/sandbox')
  const sandbox = await createSandbox(TRIAL_SANDBOX)
  return work(sandbox).finally(() => sandbox.close())
}

/** The path of a file in a bundle. Errors name it relative to the folder of the main file. */
export function fileOf(main: string, part: unknown): string {
  return typeof part === 'string' ? join(dirname(main), part) : main
}

/** `cart.aso.js:3:5: …` */
export function showWarning(main: string, { message, file: part, line, column }: Warning): string {
  const file = fileOf(main, part)
  return printableLine(`${file}${line === undefined ? '' : `:${line}:${column}`}: ${message}`)
}
