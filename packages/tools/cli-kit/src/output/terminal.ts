// The output of a command, and questions to its user. They go to the streams of the process, or to
// memory in tests.
//
// A command prints two kinds of text. Reports are for people, and are escaped wherever they go,
// since a pager or a log shows them later. Data is for programs: a pipe or a file gets it
// unchanged.
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { format } from 'node:util'
import { printable, printableLine } from './print.ts'

export interface Terminal {
  /** Prints the result, in one line or several. */
  out(text: string, style?: 'bold'): void
  /**
   * Writes exactly this text to the standard output. Absent if that is a terminal. See `printData`.
   */
  pipe?(text: string): void
  /** Prints an error or a warning, in one line. */
  err(text: string): void
  /**
   * Shows progress in a line that the next call replaces. An empty text removes it. Absent if there
   * is no terminal.
   */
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
    ...(process.stdout.isTTY === true
      ? {}
      : { pipe: (text: string) => process.stdout.write(text) }),
    input: process.stdin,
    out: (text) => process.stdout.write(`${text}\n`),
    err: (text) => process.stderr.write(`${text}\n`),
    colour: process.stdout.isTTY === true && process.env.NO_COLOR === undefined
  }
}

/**
 * The terminal that commands get: it escapes all that they print, so that none can forget to.
 * @param isJson whether the result is data
 */
export function guarded(terminal: Terminal, isJson: boolean): Terminal {
  const { pipe, status, confirm } = terminal
  const report = (text: string, style?: 'bold'): void => {
    const isBold = style === 'bold' && terminal.colour
    terminal.out(isBold ? `\x1b[1m${printable(text)}\x1b[0m` : printable(text))
  }
  return {
    ...terminal,
    out: isJson && pipe ? (text) => pipe(`${text}\n`) : report,
    err: (text) => terminal.err(printable(text)),
    ...(status && { status: (text: string) => status(printableLine(text)) }),
    ...(confirm && { confirm: (question: string) => confirm(printableLine(question)) })
  }
}

/** Escapes what the node and the servers of this process report through the console. */
export function guardConsole(): void {
  for (const level of ['error', 'warn'] as const) {
    const print = console[level]
    console[level] = (...parts: unknown[]) => print(printable(format(...parts)))
  }
}

/**
 * Prints code or an export. A pipe or a file gets exactly this text; a terminal gets it escaped.
 */
export function printData(terminal: Terminal, text: string): void {
  if (terminal.pipe) terminal.pipe(text)
  else terminal.out(text.replaceAll('\r\n', '\n').replace(/\n$/, ''))
}

/** Prints a value as data, in indented JSON. */
export function printValue(terminal: Terminal, value: unknown): void {
  printData(terminal, `${JSON.stringify(value, null, 2)}\n`)
}

/**
 * Prints a warning to standard error. With `--json` it is printed as JSON, because programs read
 * that stream too.
 * @param label what precedes the warning without `--json`
 */
export function printWarning(
  terminal: Terminal,
  { json }: { readonly json?: boolean | undefined },
  warning: string,
  label = 'halley'
): void {
  terminal.err(json ? JSON.stringify({ warning }) : printableLine(`${label}: ${warning}`))
}

function status(text: string): void {
  // Erases the rest of the previous text. The text is truncated, because a wrapped line could not
  // be erased.
  process.stderr.write(`\r${text.slice(0, (process.stderr.columns || 80) - 1)}\x1b[K`)
}

/**
 * Backpressure: resolves when a slow reader has consumed the output, so that it does not pile up in
 * memory. Resolves to false if the reader has exited, as in `halley keys --all | head`.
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
