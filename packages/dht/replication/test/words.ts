// Short words for what the tests of this package need: contents, edits, failures, and effects as
// lines of text.
import type { Content, Edit, Failure } from '@halley/model'
import { dot, show, showDot, sibling } from '../../model/test/words.ts'
import type { Reader, Store, Writer } from '../src/replica/copy.ts'
import type { ReplicaEffect } from '../src/replica/replica.ts'

/** A passive value, or with `†` a tombstone. */
export function content(value: string): Content {
  const { dot: _, ...rest } = sibling(`a1=${value}`)
  return rest
}

/** `put('x', 'a1 b1')`: x supersedes the versions a1 and b1. */
export function put(value: string, over = ''): Edit {
  const supersedes = over
    .split(' ')
    .filter((word) => word !== '')
    .map(dot)
  return { supersedes, content: content(value) }
}

export const BROKEN: Failure = { code: 'STORAGE_FAILED', message: 'the disk is full' }

export function showStore({ key, record, local, hints, unhints }: Store): string {
  const parts = [key]
  if (record !== undefined) parts.push(show(record))
  if (local !== undefined)
    parts.push(`local=${local === null ? 'none' : Buffer.from(local).toString()}`)
  if (hints.length > 0) parts.push(`hints ${hints.join(' ')}`)
  if (unhints.length > 0) parts.push(`unhints ${unhints.join(' ')}`)
  return parts.join(' ')
}

export function local(text: string): Uint8Array {
  return Buffer.from(text)
}

/**
 * A replica's effects and what its readers and writers are told, in the order in which it happens:
 *
 *   load k                        the disk is to read the copy; the test calls `loaded`
 *   store 0: k {a1} a1=x          the disk is to write it; the test calls `written(0)`
 *   r1 reads {a1} a1=x            the reader r1 gets the copy
 *   w1 stored {a1} a1=x as [a1]   the write w1 is durable, and its edits have got these dots
 *
 * A dot such as `61` is the first write of an actor that begins with 6. The replica takes that new
 * actor after its disk has refused a store.
 */
export class Log {
  #lines: string[] = []

  readonly effect = (effect: ReplicaEffect): void => {
    if (effect.type === 'storage.load') this.say(`load ${effect.key}`)
    else if (effect.type === 'invariant.broken') throw new Error(effect.message)
    else this.say(`store ${effect.id}: ${showStore(effect.store)}`)
  }

  say(line: string): void {
    this.#lines.push(line)
  }

  reader(name: string, then: () => void = () => {}): Reader {
    return {
      onCopy: ({ record, local }) => {
        this.say(
          `${name} reads ${show(record)}${local === null ? '' : ` local=${Buffer.from(local)}`}`
        )
        then()
      },
      refused: ({ code }) => {
        this.say(`${name} is refused: ${code}`)
        then()
      }
    }
  }

  writer(name: string, then: () => void = () => {}): Writer {
    return {
      stored: (record, dots) => {
        this.say(`${name} stored ${show(record)} as [${dots.map(showDot).join(' ')}]`)
        then()
      },
      refused: ({ code }) => {
        this.say(`${name} is refused: ${code}`)
        then()
      }
    }
  }

  /** The lines since the last call. */
  take(): string[] {
    return this.#lines.splice(0)
  }
}
