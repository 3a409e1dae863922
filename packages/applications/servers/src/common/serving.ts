// Defines what an application of `halley serve` is, and runs its HTTP server.

import { once } from 'node:events'
import { unwatchFile, watchFile } from 'node:fs'
import { createServer, IncomingMessage, type Server } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import type { ParseArgsConfig, parseArgs } from 'node:util'
import { readWholeSync } from '@halley/clock/files'
import { hasDescriptorsFor } from '@halley/network/machine'
import type { CreateNodeOptions, HalleyNode } from 'halley-dht'
import { Access } from './access.ts'
import { proxiesOf } from './forwarded.ts'

type Parsed = NonNullable<ParseArgsConfig['options']>
/** Options as `parseArgs` takes them, with the name of the value and a description for the help. */
type Options = Record<string, Parsed[string] & { readonly value?: string; readonly about: string }>
export type Values<T extends Parsed> = ReturnType<typeof parseArgs<{ options: T }>>['values']

/** What an application gets: the values of its own options, and the list of users. */
type Given<T extends Options> = Values<T> & { readonly access: Access }

/**
 * Makes the server answer requests. The signal is aborted when the program stops. What it returns
 * is awaited before the program says that it serves.
 */
type Attach<T extends Options> = (
  node: HalleyNode,
  server: Server,
  stopping: AbortSignal,
  given: Given<T>
) => unknown

interface Own<T extends Options> {
  /** The options that only this application has. */
  readonly options?: T
  /** A common option that the application does not support, and that is therefore refused. */
  readonly lacks?: 'users'
}

export interface Application extends Own<Options> {
  readonly name: string
  /** Defaults for its node. */
  readonly tuning: CreateNodeOptions['tuning']
  readonly attach: Attach<Options>
}

export interface Listening {
  readonly host: string
  readonly port: number
  /** The values of the application's own options. */
  readonly given: Values<Options>
  /** Addresses and ranges of the proxies in front of the application. */
  readonly proxies?: readonly string[] | undefined
  /**
   * The paths of the list of users (access.ts) and, below, of the TLS files. All are read again
   * when they change.
   */
  readonly users?: string | undefined
  readonly tls?: { readonly cert: string; readonly key: string } | undefined
  readonly warn: (text: string) => void
}

/** The idle timeout of a client. */
const SILENCE_MS = 600_000
/**
 * Clients in Go, such as restic, close an idle connection after 90 s. A server that does so first
 * may race with their next request.
 */
const IDLE_MS = 120_000
/** The grace period for open requests at shutdown. */
const STOP_MS = 10_000
/** How often files are checked for changes. */
const WATCH_MS = 1_000

/**
 * Resolves when the application serves.
 * @throws Error if a file is wrong, or the address is taken
 */
export async function listen(
  application: Application,
  node: HalleyNode,
  { host, port, given, proxies = [], users, tls, warn }: Listening
): Promise<{ readonly url: string; stop(): Promise<void> }> {
  const stopping = new AbortController()
  /**
   * Loads the files now, and again whenever one changes. A change that cannot be loaded leaves
   * everything as it was.
   */
  const follow = (files: readonly string[], load: () => void): void => {
    const attempt = (failed: (text: string) => void) => {
      try {
        load()
      } catch (error) {
        failed(`${[...new Set(files)].join(' and ')}: ${(error as Error).message}`)
      }
    }
    attempt((text) => {
      throw new Error(text)
    })
    const reload = () => attempt((text) => warn(`${text}; what was read before stays in use`))
    for (const file of files) {
      watchFile(file, { interval: WATCH_MS, persistent: false }, reload)
      stopping.signal.addEventListener('abort', () => unwatchFile(file, reload))
    }
  }
  const listed = proxiesOf(proxies)
  class Request extends IncomingMessage {
    readonly proxies = listed
  }
  const options = {
    requestTimeout: 0,
    keepAliveTimeout: IDLE_MS,
    IncomingMessage: Request,
    // Some clients send `Upgrade: h2c` with each request, and Node.js would give these no answer.
    shouldUpgradeCallback: ({ headers }: IncomingMessage): boolean =>
      headers.upgrade?.toLowerCase() === 'websocket' && server.listenerCount('upgrade') > 0
  }
  const secure = tls && createTlsServer(options)
  const server: Server = secure ?? createServer(options)
  const stop = async (): Promise<void> => {
    stopping.abort()
    setTimeout(() => server.closeAllConnections(), STOP_MS).unref()
    if (server.listening) await new Promise((resolve) => server.close(resolve))
  }
  try {
    const access = new Access()
    if (users !== undefined) follow([users], () => access.load(readWholeSync(users)))
    if (tls !== undefined)
      follow([tls.cert, tls.key], () =>
        secure?.setSecureContext({ cert: readWholeSync(tls.cert), key: readWholeSync(tls.key) })
      )
    const attached = application.attach(node, server, stopping.signal, {
      ...given,
      access
    } as Given<Options>)
    await Promise.all([
      once(server.setTimeout(SILENCE_MS).listen(port, host), 'listening'),
      attached
    ])
  } catch (error) {
    await stop()
    throw error
  }
  server.on('connection', (socket) => {
    if (!hasDescriptorsFor('client')) socket.destroy()
  })
  server.on('error', (error) => warn(error.message))
  const address = `${host.includes(':') ? `[${host}]` : host}:${(server.address() as AddressInfo).port}`
  return { url: `${secure ? 'https' : 'http'}://${address}/`, stop }
}

/** Describes an application, and gives its `attach` the types of its options. */
export function defineApplication<T extends Options = Record<never, never>>(
  name: string,
  tuning: Application['tuning'],
  attach: Attach<T>,
  own: Own<T> = {}
): Application {
  return { name, tuning, attach: attach as Attach<Options>, ...own }
}

/** The application's own options, each as it is typed and with its description. */
export function helpOf({ options = {} }: Application): [string, string][] {
  return Object.entries(options).map(([name, { value, about }]) => [
    `--${name}${value ? ` ${value}` : ''}`,
    about
  ])
}
