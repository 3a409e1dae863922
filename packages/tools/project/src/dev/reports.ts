// Turns what happens in `halley dev` into its events (events.ts), with the place in the author's
// files that each error concerns.
import { existsSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { explain, nameOfFile, printableLine, showLogged } from '@halley/cli-kit'
import type { LogLine } from 'halley'
import type { DevEvent, Place } from './events.ts'

export class DevEvents {
  readonly #report: (event: DevEvent) => void
  /** The file of each class, by its name. */
  readonly #sources = new Map<string | undefined, string>()

  constructor(report: (event: DevEvent) => void) {
    this.#report = report
  }

  deployed(text: string, file: string): void {
    this.#sources.set(nameOfFile(file), file)
    this.#report({ event: 'deployed', text, source: resolve(file) })
  }

  removed(text: string, file: string): void {
    this.#report({ event: 'removed', text, source: resolve(file) })
  }

  /** @param file absent if the error concerns the project */
  failed(error: unknown, file?: string): void {
    const about = file && {
      source: resolve(file),
      place: placeIn(file, Object(error).details ?? {})
    }
    this.#report({ event: 'failed', text: explain(error, false), ...about })
  }

  logged(key: string, line: Omit<LogLine, 'seq'>): void {
    const source = this.#sources.get(key.split('/')[0])
    const [, file, row, column] = /, (?:at|near) (\S+):(\d+):(\d+)$/.exec(line.text) ?? []
    const isBug = line.failed === true && isUnexpected(line.text)
    const about = source &&
      file &&
      isBug && { place: placeIn(source, { file, line: Number(row), column: Number(column) }) }
    this.#report({ event: 'logged', text: showLogged(line, printableLine(key)), isBug, ...about })
  }
}

/**
 * Whether a logged failure is a bug in the author's code: an exception with a place in a file, an
 * exceeded limit, or an invalid value. A `Refusal` is thrown on purpose, so it is no bug. Nor is an
 * error of Halley's generated code, which has no place in a file.
 */
function isUnexpected(failure: string): boolean {
  return (
    !/^HANDLER_THREW: \S+ threw Refusal\b/.test(failure) &&
    /, (?:at|near) \S+:\d+:\d+$|_EXCEEDED|^VALUE_/.test(failure)
  )
}

/**
 * The absolute place of an error. A bundle names its files relative to the folder of its main file.
 */
function placeIn(main: string, { file = main, line, column }: Partial<Place>): Place {
  const path = [resolve(dirname(main), file), resolve(file)].find((one) => existsSync(one))
  return path === undefined
    ? { file: resolve(main) }
    : { file: path, ...(line && { line }), ...(column && { column }) }
}
