// What rooms need from their node and its classes.
import { HalleyError } from '@halley/local-client'
import type { Calls } from '../calls/calls.ts'
import type { ClassParts, RoomServices } from '../classes/parts.ts'

export interface RoomParts extends RoomServices, Pick<ClassParts, 'self' | 'steady' | 'sleep' | 'stopping'> {
  readonly call: Calls['call']
}

export function roomPartsOf(parts: ClassParts, call: RoomParts['call']): RoomParts {
  const { rooms = { ask: refuse, groups: refuse, random: refuse, count: refuse } } = parts
  return { ...parts, ...rooms, call }
}

function refuse(): never {
  throw new HalleyError('ROOMS_UNSUPPORTED', 'this node was assembled without rooms')
}
