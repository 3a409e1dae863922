// The output of a command, and questions to its user. They go to the streams of the process, or to memory in tests.
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { printableLine } from './print.ts'

export interface Terminal {
  /** Prints the result, in one line or several. */
  out(text: string): void
  /** Prints an error or a warning, in one line. */
  err(text: string): void
  /** Shows progress in a line that the next call replaces. An empty text removes it. Absent if there is no terminal. */
  status?(text: string): void
  /** Whether `out` is a terminal that may be coloured. */
  readonly colour: boolean
  /** Standard input. If absent, there is no input. */
  readonly input?: Readable
  /** Asks a yes/no question. Absent if the session is not interactive. */
  confirm?(question: string): Promise<boolean>
}

export function processTerminal(): Terminal {
  const isInteractive = process.stdin.isTTY === true && process.stderr.isTTY === true
  return {
    ...(isInteractive ? { confirm } : {}),
    ...(process.stderr.isTTY === true ? { status } : {}),
    input: process.stdin,
    out: (text) => process.stdout.write(`${text}\n`),
    err: (text) => process.stderr.write(`${text}\n`),
    colour: process.stdout.isTTY === true && process.env.NO_COLOR === undefined
  }
}

/** With `--json`, programs read the standard error too, so the warning is JSON then. @param label what precedes it otherwise */
export function printWarning(
  terminal: Terminal,
  { json }: { readonly json?: boolean | undefined },
  warning: string,
  label = 'halley'
): void {
  terminal.err(json ? JSON.stringify({ warning }) : printableLine(`${label}: ${warning}`))
}

function status(text: string): void {
  // Erases the rest of the previous text. The text is truncated, because a wrapped line could not be erased.
  process.stderr.write(`\r${text.slice(0, (process.stderr.columns || 80) - 1)}\x1b[K`)
}

/**
 * Backpressure: resolves when a slow reader has consumed the output, so that it does not pile up in memory. Resolves to false if the reader
 * has exited, as in `halley keys --all | head`.
 */
export async function outputDrained(): Promise<boolean> {
  const { stdout } = process
  // The command's entry point, cli/src/main.ts, handles the errors of this stream.
  if (stdout.writableNeedDrain) await once(stdout, 'drain').catch(() => {})
  return stdout.writable
}

function confirm(question: string): Promise<boolean> {
  const lines = createInterface({ input: process.stdin, output: process.stderr })
  return new Promise((resolve) => {
    // Ctrl-C and Ctrl-D close the input without an answer.
    lines.once('close', () => resolve(false))
    lines.question(`${question} [y/N] `, (answer) => {
      resolve(/^\s*y(es)?\s*$/i.test(answer))
      lines.close()
    })
  })
}
