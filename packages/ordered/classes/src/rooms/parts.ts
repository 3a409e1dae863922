// What rooms need from their node and its classes.
import { HalleyError } from '@halley/local-client'
import type { Calls } from '../calls/calls.ts'
import type { Catalog } from '../classes/catalog.ts'
import type { ClassParts, RoomServices } from '../classes/parts.ts'
import type { Sources } from '../classes/sources.ts'

type OfClasses = Pick<Calls, 'call' | 'reads'> & { readonly catalog: Catalog; readonly sources: Sources }

export type RoomParts = RoomServices &
  OfClasses &
  Pick<ClassParts, 'self' | 'steady' | 'sleep' | 'stopping' | 'readByAll'>

export function roomPartsOf(parts: ClassParts, classes: OfClasses): RoomParts {
  const { rooms = { ask: refuse, groups: refuse, random: refuse, count: refuse } } = parts
  return { ...parts, ...rooms, ...classes }
}

function refuse(): never {
  throw new HalleyError('ROOMS_UNSUPPORTED', 'this node was assembled without rooms')
}
