// Serves the page of an application for `halley dev`, and reloads it when one of its files is
// saved.
//
//   /index.html, /style.css …   the file in `public`, or in the project's folder if that has the
//                               index.html
//   /page.js, /page.ts          page.ts or page.js, bundled with its imports
//   /halley.json                the options for createClient
//
// The page's base path and its `_headers` count as they do in a deployed page, except that nothing
// is cached.
//
// The project's folder may hold tokens and secrets. So only the usual types of web files are
// served, and none to other sites.
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, statSync } from 'node:fs'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { extname, join, resolve } from 'node:path'
import { HEADERS_FILE, HeaderRules, PAGE_LIMITS } from '@halley/class-model'
import { CliError, readText } from '@halley/cli-kit'
import { readWhole } from '@halley/clock/files'
import { mediaTypeOf } from '@halley/gateway'
import { type BuildFailure, build } from 'esbuild'
import { WebSocketServer } from 'ws'
import type { Settings } from '../files.ts'
import { baseOf } from '../page-base.ts'
import { Saves } from '../trial/saved-code.ts'
import { KEYS_PATH, type SignIn } from './sign-in.ts'

/**
 * The extensions of the files that are served. The page may lie in the project's own folder, whose
 * other files, such as settings and keys, must not be served.
 */
const PAGE_FILE =
  /^\.(html?|m?js|css|txt|md|csv|vtt|json|map|webmanifest|xml|wasm|pdf|zip|svg|png|jpe?g|gif|webp|avif|ico|woff2?|[ot]tf|mp[34]|ogg|wav|webm|glb|gltf)$/

const SCRIPT = /\.(?:m?[jt]s|[jt]sx)$/i

/**
 * The path of the `reloader` script. The script is not inline, because a page's
 * Content-Security-Policy may forbid that.
 */
const RELOADER_PATH = /^\/\.halley\/reload-([0-9a-f-]+)\.js$/

/**
 * The script that each page loads. It compares an id that changes with each save, so it also
 * notices a save or a restart that happened while it was disconnected.
 */
const reloader = (buildId: string): string => `
const connect = () => {
  const socket = new WebSocket('ws://' + location.host)
  socket.onmessage = ({ data }) => data !== '${buildId}' && location.reload()
  socket.onclose = () => setTimeout(connect, 1000)
}
connect()`

interface Content {
  readonly status?: number
  /** The extension that stands for its media type. */
  readonly type: string
  readonly body: string | Uint8Array
  /** The headers from the `_headers` file. */
  readonly headers?: Readonly<Record<string, string>>
}

export class PageServer {
  readonly #folder: string
  readonly #settings: Settings
  readonly #signIn: SignIn
  readonly #onError: (error: unknown) => void
  readonly #server = createServer((request, response) => void this.#answer(request, response))
  /**
   * Tells the open pages when to reload. It uses WebSockets, because a browser allows only six
   * event streams to one server.
   */
  readonly #pages = new WebSocketServer({ noServer: true, maxPayload: 1 })
  readonly #end = new AbortController()
  readonly #saves = new Saves(this.#end.signal)
  readonly #node = Promise.withResolvers<string>()
  /** Changes with each save. */
  #buildId = randomUUID()
  /** The last build error. It is printed once, however many pages load the script. */
  #buildError: string | undefined
  /** The `_headers` file as it was last read. Its problems are printed once, too. */
  #headersFile = { text: '', rules: new HeaderRules('') }

  constructor(
    folder: string,
    settings: Settings,
    signIn: SignIn,
    onError: (error: unknown) => void
  ) {
    this.#folder = resolve(folder)
    this.#settings = settings
    this.#signIn = signIn
    this.#onError = onError
    this.#server.on('upgrade', (request, socket, head) => {
      if (isForeign(request)) socket.destroy()
      else
        this.#pages.handleUpgrade(request, socket, head, (page) =>
          page.on('error', () => page.terminate()).send(this.#buildId)
        )
    })
    this.#reloadAtSaves().catch(onError)
  }

  get hasIndex(): boolean {
    return existsSync(join(this.#site, 'index.html'))
  }

  /** @returns the port @throws CliError PORT_IN_USE, LISTEN_FAILED */
  async listen(host: string, port: number): Promise<number> {
    await once(this.#server.listen(port, host), 'listening').catch(
      (error: NodeJS.ErrnoException) => {
        const code = error.code === 'EADDRINUSE' ? 'PORT_IN_USE' : 'LISTEN_FAILED'
        const message = `cannot serve the page on port ${port} (${error.code}); choose another with --port`
        throw new CliError(code, message, { port }, error)
      }
    )
    return (this.#server.address() as AddressInfo).port
  }

  /**
   * To be called with the node's URL once the classes are deployed. Until then, requests for
   * halley.json wait.
   */
  open(node: string): void {
    this.#node.resolve(node)
  }

  async close(): Promise<void> {
    this.#end.abort()
    this.#saves.end()
    for (const page of this.#pages.clients) page.terminate()
    this.#server.close().closeAllConnections()
  }

  /** The folder with the index.html. */
  get #site(): string {
    const folders = ['.', 'public', this.#settings.page ?? 'public'].map((name) =>
      join(this.#folder, name)
    )
    return (
      folders.find((folder) => existsSync(join(folder, 'index.html'))) ??
      join(this.#folder, 'public')
    )
  }

  async #reloadAtSaves(): Promise<void> {
    for (await this.#saves.next(); !this.#end.signal.aborted; await this.#saves.next()) {
      // `#bundle` sets this again if the reloaded page still fails to build.
      this.#saves.ofAnyFile = false
      this.#buildId = randomUUID()
      for (const page of this.#pages.clients) page.send(this.#buildId)
    }
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const content = await this.#contentFor(request).catch((error: Error) => {
      this.#onError(error)
      return refusal(500, error.message)
    })
    const headers = {
      'content-type': mediaTypeOf(`file${content.type}`),
      ...content.headers,
      'cache-control': 'no-store',
      'x-content-type-options': 'nosniff'
    }
    response.writeHead(content.status ?? 200, headers).end(content.body)
  }

  async #contentFor(request: IncomingMessage): Promise<Content> {
    if (isForeign(request))
      return refusal(403, 'halley dev serves only its own pages, at localhost')
    const path = pathOf(request)
    if (path === KEYS_PATH) return { type: '.json', body: JSON.stringify(this.#signIn.keySet) }
    const [, buildId] = RELOADER_PATH.exec(path ?? '') ?? []
    if (buildId !== undefined) return { type: '.js', body: reloader(buildId) }
    // Refuses backslashes and NULs, any segment that begins with a dot (`..`, `.env`), and
    // packages.
    if (path === undefined || /[\\\0]|\/\.|\/node_modules\//i.test(path))
      return refusal(404, 'not found')
    if (path.endsWith('/halley.json')) {
      // The user is named in the address of the page that asks, as in `?user=ann`.
      const jwt = await this.#signIn.jwtFor(
        new URLSearchParams(URL.parse(request.headers.referer ?? '')?.search)
      )
      return { type: '.json', body: JSON.stringify({ nodes: [await this.#node.promise], jwt }) }
    }
    const base = await this.#base()
    const content = await this.#fileAt(path.startsWith(`/${base}`) ? path.slice(base.length) : path)
    // A rule of `_headers` may name `docs/index.html` or `docs/`. Only a refusal has a `status`,
    // and it gets no such headers.
    const paths = [path.slice(1), path.slice(1).replace(/(?<=^|\/)index\.html$/, '')]
    if (content.status !== undefined) return content
    return {
      ...content,
      headers: (await this.#rules()).headersFor(paths, base, request.headers.host)
    }
  }

  async #base(): Promise<string> {
    const has = (path: string) =>
      isFile(join(this.#site, path)) || this.#sourceOf(path) !== undefined
    return this.#settings.base ?? baseOf(await textOf(join(this.#site, 'index.html')), has)
  }

  async #rules(): Promise<HeaderRules> {
    // A build copies the file from `public`, also if the index.html is in the project's folder.
    const file = [this.#site, join(this.#folder, 'public')]
      .map((folder) => join(folder, HEADERS_FILE))
      .find(isFile)
    if (file !== undefined) this.#saves.watch(file)
    const text = file === undefined ? '' : await textOf(file)
    if (text !== this.#headersFile.text) {
      this.#headersFile = { text, rules: new HeaderRules(text) }
      for (const problem of this.#headersFile.rules.problems)
        this.#onError(new CliError('FILE_INVALID', problem, { file }))
    }
    return this.#headersFile.rules
  }

  async #fileAt(path: string): Promise<Content> {
    const source = SCRIPT.test(path) ? this.#sourceOf(path) : undefined
    if (source !== undefined) return { type: '.js', body: await this.#bundle(source) }
    const file = join(this.#site, path)
    const type = extname(file).toLowerCase()
    if (!PAGE_FILE.test(type) || !isFile(file))
      return refusal(404, `there is no ${path} in ${this.#site}`)
    this.#saves.watch(file)
    if (type !== '.html') return { type, body: await readWhole(file, PAGE_LIMITS.fileBytes) }
    const script = `\n<script type="module" src="/.halley/reload-${this.#buildId}.js"></script>`
    return { type, body: (await readText(file)) + script }
  }

  /**
   * The file in the project's folder from which the script at this path is bundled: `page.ts` for
   * `/page.js`. It takes precedence over the output of an earlier build. JavaScript in `public` has
   * no source, and is served as it is, as in production.
   */
  #sourceOf(path: string): string | undefined {
    const names = [...['.ts', '.tsx', '.jsx'].map((ending) => path.replace(/\.js$/, ending)), path]
    return names.map((name) => join(this.#folder, name)).find(isFile)
  }

  /** If the build fails, the result is a script that shows the error in the page. */
  async #bundle(source: string): Promise<string> {
    this.#saves.watch(source)
    try {
      const { outputFiles, metafile } = await build({
        entryPoints: [source],
        absWorkingDir: this.#folder,
        bundle: true,
        write: false,
        format: 'esm',
        sourcemap: 'inline',
        metafile: true,
        logLevel: 'silent'
      })
      for (const input of Object.keys(metafile.inputs)) this.#watchOwn(input)
      this.#buildError = undefined
      return outputFiles[0]?.text ?? ''
    } catch (error) {
      const [first] = (error as BuildFailure).errors ?? []
      if (!first?.location) throw error
      const { file, line, column } = first.location
      const message = `${file}:${line}:${column + 1}: ${first.text}`
      if (message !== this.#buildError) this.#onError(new CliError('CODE_INVALID', message))
      this.#buildError = message
      this.#watchOwn(file)
      // The error may be an import of a file that does not exist yet.
      this.#saves.ofAnyFile = true
      return `document.body.replaceChildren(Object.assign(document.createElement('pre'), { textContent: ${JSON.stringify(message)} }))`
    }
  }

  #watchOwn(input: string): void {
    const file = resolve(this.#folder, input)
    if (!input.includes('node_modules/') && isFile(file)) this.#saves.watch(file)
  }
}

/**
 * Whether another site has sent the request, or has pointed its own name at this machine (DNS
 * rebinding). A navigation from another site, as by a link, is harmless and does not count.
 */
function isForeign({ headers }: IncomingMessage): boolean {
  const { host = '', origin = `http://${host}`, 'sec-fetch-site': site = 'none' } = headers
  if (!/^(?:localhost|127\.0\.0\.1)(?::\d+)?$/i.test(host) || origin !== `http://${host}`)
    return true
  return site !== 'none' && site !== 'same-origin' && headers['sec-fetch-mode'] !== 'navigate'
}

/** Undefined if the path is not valid percent-encoding. */
function pathOf({ url = '/' }: IncomingMessage): string | undefined {
  try {
    return decodeURIComponent(url.replace(/\?.*/s, ''))
      .replace(/^(?!\/)/, '/')
      .replace(/\/$/, '/index.html')
  } catch (error) {
    if (error instanceof URIError) return undefined
    throw error
  }
}

function isFile(path: string): boolean {
  return existsSync(path) && statSync(path).isFile()
}

/** Empty if there is no such file. */
async function textOf(path: string): Promise<string> {
  return isFile(path) ? readText(path) : ''
}

function refusal(status: number, text: string): Content {
  return { status, type: '.txt', body: text }
}
