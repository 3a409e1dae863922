// The requests of the suite `storm`, for each kind of data. Every key holds 1 KB.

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

const TEXT = 'x'.repeat(1_000)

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
const put = (key: string, body: object): Request => ({ method: 'PUT', path: `/v1/objects/${key}`, body })
const post = (path: string, body: object): Request => ({ method: 'POST', path, body })

export const WORKLOADS: Readonly<Record<'values' | 'objects' | 'class' | 'etcd', Workload>> = {
  values: { read: get, write: (key) => put(`${key}?set=true`, { value: TEXT }), stored: TEXT },
  objects: {
    read: get,
    write: (key) => ({ ...put(key, { value: 1 }), headers: { 'halley-update': 'true' } }),
    create: (key) => put(key, { code: OBJECT, value: { text: TEXT } }),
    stored: TEXT
  },
  class: {
    read: (key) => post(`/v1/classes/note/${key}/read`, []),
    write: (key) => post(`/v1/classes/note/${key}/write`, [TEXT]),
    stored: TEXT
  },
  etcd: {
    read: (key) => post('/v3/kv/range', { key: btoa(key) }),
    write: (key) => post('/v3/kv/put', { key: btoa(key), value: btoa(TEXT) }),
    stored: btoa(TEXT)
  }
}
