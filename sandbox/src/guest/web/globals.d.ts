// The web globals that one script defines and another uses. They exist only for code that needs
// them (../../web/globals.ts).
import type * as blob from './blob.js'
import type * as encoding from './encoding.js'
import type * as events from './events.js'
import type * as http from './http.js'
import type { Subtle } from './subtle-types.js'
import type * as url from './url.js'

declare global {
  var console: Record<string, (...parts: unknown[]) => void> | undefined
  var crypto: { subtle?: Subtle } | undefined
  var TextEncoder: typeof encoding.TextEncoder
  var TextDecoder: typeof encoding.TextDecoder
  var URL: typeof url.URL
  var URLSearchParams: typeof url.URLSearchParams
  var AbortController: typeof events.AbortController
  var AbortSignal: typeof events.AbortSignal
  var Blob: typeof blob.Blob
  var File: typeof blob.File
  var FormData: typeof blob.FormData
  var Request: typeof http.Request
  var Response: typeof http.Response

  type AbortSignal = events.AbortSignal
  type FormData = blob.FormData
  type Request = http.Request
}

// These properties are defined by `Object.defineProperty`, which TypeScript does not follow.

declare module './blob.js' {
  interface Blob {
    readonly '@halley.bytes': Uint8Array<ArrayBuffer>
  }
}

declare module './url.js' {
  interface URL extends Record<'href' | 'username' | 'password', string> {}
}

declare module './http.js' {
  interface Request extends Record<'url' | 'method' | 'redirect', string> {
    readonly signal: AbortSignal
  }
  interface Response extends Record<'url' | 'statusText' | 'type', string> {
    readonly status: number
  }
}
