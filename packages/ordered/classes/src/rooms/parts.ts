// The services that the files of this folder need from their node and its classes. `roomPartsOf`
// puts them together. In a node without rooms, they fail with ROOMS_UNSUPPORTED.
import { HalleyError } from '@halley/local-client'
import type { Calls } from '../calls/calls.ts'
import type { Catalog } from '../classes/catalog.ts'
import type { RoomServices } from '../classes/parts.ts'
import type { SourceParts } from '../classes/sources.ts'

type OfClasses = Pick<Calls, 'call' | 'reads'> & { readonly catalog: Catalog }

export type RoomParts = RoomServices &
  OfClasses &
  Pick<SourceParts, 'self' | 'sources' | 'steady' | 'sleep' | 'stopping'>

export function roomPartsOf(parts: SourceParts, classes: OfClasses): RoomParts {
  const { rooms = { ask: refuse, groups: refuse, random: refuse, count: refuse } } = parts
  return { ...parts, ...rooms, ...classes }
}

function refuse(): never {
  throw new HalleyError('ROOMS_UNSUPPORTED', 'this node was assembled without rooms')
}
