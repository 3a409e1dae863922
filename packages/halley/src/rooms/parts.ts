// What rooms need from their node. A real node and a simulated one each provide the first part; the classes provide the rest.
import type { Failure } from '@halley/model'
import { NO_ROOMS, type RoomQuery, type RoomResult } from '@halley/node'
import type { Client } from '../api/client.ts'
import { errorOf } from '../api/errors.ts'
import type { Calls } from '../calls/calls.ts'
import type { ClassParts } from '../classes/parts.ts'

export type RoomCount = 'roomGaps' | 'roomEmitsDropped' | 'roomJoinsRefused'

export interface RoomServices {
  /** Asks the leader of a group. @throws HalleyError STOPPING */
  readonly ask: (group: number, query: RoomQuery) => Promise<RoomResult | Failure>
  /** The number of groups, if this node knows of them. */
  readonly groups: () => number | undefined
  /** Random bytes, for the id of a connection. */
  readonly random: (length: number) => Uint8Array
  readonly count: (name: RoomCount) => void
}

export interface RoomParts
  extends RoomServices,
    Pick<ClassParts, 'self' | 'steady' | 'sleep' | 'stopping' | 'readByAll'> {
  readonly call: Calls['call']
  readonly users: Pick<Client, 'userOf' | 'followJwt'>
}

export function roomPartsOf(parts: ClassParts, call: RoomParts['call']): RoomParts {
  const { rooms = { ask: refuse, groups: refuse, random: refuse, count: refuse } } = parts
  const users: RoomParts['users'] = {
    userOf: (jwt) => parts.clients.ordered.userOf(jwt),
    followJwt: (jwt, signal) => parts.clients.ordered.followJwt(jwt, signal)
  }
  return { ...parts, ...rooms, call, users }
}

function refuse(): never {
  throw errorOf(NO_ROOMS)
}
