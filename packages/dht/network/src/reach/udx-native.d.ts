// Type declarations for the parts of udx-native that Halley uses. The package has none.
declare module 'udx-native' {
  import type { EventEmitter } from 'node:events'

  /** A reliable stream over UDP, with flow control. */
  export interface UdxStream extends EventEmitter {
    readonly id: number
    connect(socket: UdxSocket, remoteId: number, port: number, host: string): void
    setKeepalive(ms: number): void
    write(bytes: Uint8Array): boolean
    /**
     * Resolves to true when the peer has acknowledged all that was written, and to false if the
     * stream ends before that.
     */
    flush(): Promise<boolean>
    end(): void
    destroy(): void
    pause(): void
    resume(): void
  }

  export interface UdxSocket extends EventEmitter {
    bind(port: number, host?: string): void
    address(): { readonly host: string; readonly port: number } | null
    trySend(bytes: Uint8Array, port: number, host: string): void
    close(): Promise<void>
  }

  export default class Udx {
    createSocket(): UdxSocket
    createStream(id: number): UdxStream
  }
}
