// Gives each request the id that identifies it in the logs: the one in its X-Request-Id header, or
// a new one. An HTTP answer returns the id in the same header.
import { randomBytes } from 'node:crypto'
import { REQUEST_ID_CHARACTERS } from '@halley/model'
import type { GetOptions } from 'halley'
import type { Call } from '../call.ts'

export const REQUEST_ID_HEADER = 'x-request-id'
const USABLE = new RegExp(`^[!-~]{1,${REQUEST_ID_CHARACTERS}}$`)

/** @returns a function that generates ids */
export function requestIds(): () => string {
  const prefix = randomBytes(4).toString('hex')
  let count = 0
  return () => `${prefix}-${(++count).toString(36)}`
}

/** The id that the client sent, if it is usable. Otherwise `generated`. */
export function chooseRequestId(headers: Call['headers'], generated: string): string {
  const given = headers[REQUEST_ID_HEADER]
  return typeof given === 'string' && USABLE.test(given) ? given : generated
}

/** A request is traced if its client chose the id. */
export function requestIdOptions({ id, headers }: Call): Pick<GetOptions, 'requestId' | 'traced'> {
  return { requestId: id, traced: headers[REQUEST_ID_HEADER] === id }
}
