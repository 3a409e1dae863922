// The media types of the files that web pages use, by their extensions.
import { extname } from 'node:path'

const TEXT: Readonly<Record<string, string>> = {
  html: 'text/html',
  htm: 'text/html',
  js: 'text/javascript',
  mjs: 'text/javascript',
  css: 'text/css',
  txt: 'text/plain',
  md: 'text/markdown',
  csv: 'text/csv',
  vtt: 'text/vtt'
}

const OTHERS: Readonly<Record<string, string>> = {
  json: 'application/json',
  map: 'application/json',
  webmanifest: 'application/manifest+json',
  xml: 'application/xml',
  wasm: 'application/wasm',
  pdf: 'application/pdf',
  zip: 'application/zip',
  svg: 'image/svg+xml',
  png: 'image/png',
  jpg: 'image/jpeg',
  jpeg: 'image/jpeg',
  gif: 'image/gif',
  webp: 'image/webp',
  avif: 'image/avif',
  ico: 'image/x-icon',
  woff: 'font/woff',
  woff2: 'font/woff2',
  ttf: 'font/ttf',
  otf: 'font/otf',
  mp3: 'audio/mpeg',
  ogg: 'audio/ogg',
  wav: 'audio/wav',
  mp4: 'video/mp4',
  webm: 'video/webm',
  glb: 'model/gltf-binary',
  gltf: 'model/gltf+json'
}

/** Undefined for a file that is no usual part of a web page. */
export function mediaTypeOf(path: string): string | undefined {
  const extension = extname(path).slice(1).toLowerCase()
  if (Object.hasOwn(TEXT, extension)) return `${TEXT[extension]}; charset=utf-8`
  return Object.hasOwn(OTHERS, extension) ? OTHERS[extension] : undefined
}

export function isCompressible(type: string): boolean {
  return /^text\/|(?:json|xml|wasm|icon|[ot]tf)$/.test(type)
}
