// The media types of a page's files, by their extensions.
import { extname } from 'node:path'
import { mimes } from 'mrmime'

/**
 * The table of the library mrmime lacks icons. It also has `text/xml`, whose charset would overrule
 * the one that the file declares.
 */
const TYPES = new Map(Object.entries({ ...mimes, ico: 'image/x-icon', xml: 'application/xml' }))

export function mediaTypeOf(path: string): string {
  const type = TYPES.get(extname(path).slice(1).toLowerCase()) ?? 'application/octet-stream'
  return type.startsWith('text/') ? `${type}; charset=utf-8` : type
}

export function isCompressible(type: string): boolean {
  return /^text\/|(?:json|xml|wasm|icon|[ot]tf)$/.test(type)
}
