// Reloads files while the gateway runs, so that tokens and certificates can change without a
// restart.
//
// Contents are compared instead of modification times, because a mounted secret can change without
// a newer time. If the new contents are invalid, the last valid ones stay in use. The problem is
// logged once, and remains a warning until it is fixed.

import { stat } from 'node:fs/promises'
import type { Mutable } from '@halley/basics'
import { readWhole } from '@halley/clock/files'
import { decodeText, NOT_UTF8 } from '@halley/model'
import { GatewayError } from '../errors/errors.ts'

export interface Reloaded<T> {
  readonly current: T
  /** Why the current contents of the files are not in use. Undefined if they are. */
  readonly problem: string | undefined
  /** Reads the files again. @returns whether `current` is new */
  reload(): Promise<boolean>
}

type Code = 'TOKENS_INVALID' | 'CERTIFICATE_INVALID' | 'PAGE_OPTIONS_INVALID'

/**
 * @param code the error code if the files cannot be read, or if `parse` throws
 * @param parse receives the concatenated files. `isSettled` is true if it rejected the same text at
 *   the last reload, which means that the files were not merely caught halfway through a write.
 * @param notice receives log lines
 * @throws GatewayError
 */
export async function readReloaded<T>(
  code: Code,
  files: readonly string[],
  parse: (text: string, isSettled: boolean) => T,
  notice: (line: string) => void
): Promise<Reloaded<T>> {
  // A certificate and its key may be in the same file.
  const each = [...new Set(files)]
  const names = each.join(' and ')
  const readers = await Promise.all(each.map((file) => createReader(code, file)))
  const read = async () => (await Promise.all(readers.map((reader) => reader()))).join('\n')
  // The text that `parse` has last rejected, until a reload succeeds.
  let refused: string | undefined
  const use = (text: string) => {
    try {
      return parse(text, text === refused)
    } catch (error) {
      refused = text
      const message = `cannot use ${names}: ${(error as Error).message}`
      throw new GatewayError(code, message, { file: names }, error)
    }
  }
  let text = await read()
  const reloaded: Mutable<Reloaded<T>> = {
    current: use(text),
    problem: undefined,
    async reload() {
      try {
        const found = await read()
        const isNew = found !== text
        if (isNew) {
          reloaded.current = use(found)
          text = found
          notice(`${names} changed, and the new contents are in use`)
        } else if (reloaded.problem !== undefined) notice(`${names} can be used again`)
        reloaded.problem = undefined
        refused = undefined
        return isNew
      } catch (error) {
        const message = `${(error as Error).message}; what was read before stays in use`
        if (message !== reloaded.problem) notice(message)
        reloaded.problem = message
        return false
      }
    }
  }
  return reloaded
}

/** A pipe can be read only once, so its text is cached. */
async function createReader(code: Code, file: string): Promise<() => Promise<string>> {
  // If this fails, `readText` reports why.
  const found = await stat(file).catch(() => undefined)
  if (found?.isFile()) return () => readText(code, file)
  const text = await readText(code, file)
  return async () => text
}

async function readText(code: Code, file: string): Promise<string> {
  let reason = `it ${NOT_UTF8}`
  try {
    const text = decodeText(await readWhole(file))
    if (text !== undefined) return text
  } catch (error) {
    // `ENOENT: no such file or directory, open 'tokens'`
    reason = (error as Error).message.replace(/^\w+: (.*?), \w+(?: '.*')?$/s, '$1')
  }
  throw new GatewayError(code, `cannot read ${file}: ${reason}`, { file })
}
