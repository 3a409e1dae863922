// The requests of the suites `storm` and `duel`, for each kind of data.

export interface Request {
  readonly method: 'GET' | 'PUT' | 'POST'
  readonly path: string
  readonly body?: object
  readonly headers?: Readonly<Record<string, string>>
}

export interface Workload {
  read(key: string): Request
  write(key: string): Request
  /** The first write of a key, if it differs from the later ones. */
  create?(key: string): Request
  /** The response to a read contains this text if the key was written. */
  readonly stored: string
}

const OBJECT = `export default {
  count: 0,
  onGet() { return this.text },
  onUpdate() { comet.answer(++this.count) },
  onMerge(all) { this.count = Math.max(...all.map(({ state }) => state.count)); return this }
}`

export const NOTE_CLASS = `export default class Note {
  text = ''
  count = 0
  read() { return this.text }
  write(text: string) { this.text = text; return ++this.count }
}`

const get = (key: string): Request => ({ method: 'GET', path: `/v1/objects/${key}` })
const put = (key: string, body: object): Request => ({
  method: 'PUT',
  path: `/v1/objects/${key}`,
  body
})
const post = (path: string, body: object): Request => ({ method: 'POST', path, body })

export type Workloads = Readonly<Record<'values' | 'objects' | 'class' | 'etcd', Workload>>

/** The workloads for values of this many bytes. */
export function workloadsOf(bytes: number): Workloads {
  const text = 'x'.repeat(bytes)
  return {
    values: { read: get, write: (key) => put(`${key}?set=true`, { value: text }), stored: text },
    objects: {
      read: get,
      write: (key) => ({ ...put(key, { value: 1 }), headers: { 'halley-update': 'true' } }),
      create: (key) => put(key, { code: OBJECT, value: { text: text } }),
      stored: text
    },
    class: {
      read: (key) => post(`/v1/classes/note/${key}/read`, []),
      write: (key) => post(`/v1/classes/note/${key}/write`, [text]),
      stored: text
    },
    etcd: {
      read: (key) => post('/v3/kv/range', { key: btoa(key) }),
      write: (key) => post('/v3/kv/put', { key: btoa(key), value: btoa(text) }),
      stored: btoa(text)
    }
  }
}

export const WORKLOADS: Workloads = workloadsOf(1_000)
