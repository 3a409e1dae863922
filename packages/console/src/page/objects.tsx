// The console's Objects section: the keys that the node has copies of, those of all ordered objects, and beside them the selected object
// (object.tsx).
import { useState } from 'preact/hooks'
import { type Access, ask, may, NODE } from './api.ts'
import { linkTo, useLoaded } from './hooks.ts'
import { bareKey, keyIn, keyOfForm } from './keys.ts'
import { ObjectView } from './object.tsx'
import { KeyName, OrderedBox, Problem } from './parts.tsx'
import { PutDialog } from './put-dialog.tsx'
import { bytes, plural, relative } from './text.ts'

interface Listed {
  readonly key: string
  readonly versions: number
  readonly stateBytes: number
  readonly codeHash?: string
  readonly writtenAt: number
}

interface Keys {
  readonly keys: readonly Listed[]
  readonly unread: readonly string[]
  readonly next?: string
}

const PAGE = 100
const REFRESH_MS = 5_000

export function Objects({ access, chosen }: { readonly access: Access; readonly chosen: string }) {
  const [isPutting, setPutting] = useState(false)
  const open = (key: string) => {
    location.hash = linkTo('objects', key)
  }
  return (
    <div class={chosen === '' ? 'split' : 'split chosen'}>
      <aside>
        <div class="row">
          <h1>Objects</h1>
          {may(access, 'write') && (
            <button type="button" class="primary" onClick={() => setPutting(true)}>
              Put
            </button>
          )}
        </div>
        {may(access, 'operate') ? (
          <KeyList access={access} chosen={chosen} />
        ) : (
          <>
            <OpenKey />
            <p class="quiet">
              {access.isPublic
                ? 'This address lists no keys. The one for operators does.'
                : 'Listing keys needs a token with the right “operate”.'}
            </p>
          </>
        )}
      </aside>
      <div class="detail">
        {chosen === '' ? (
          <Welcome access={access} />
        ) : (
          <ObjectView key={chosen} name={chosen} access={access} />
        )}
      </div>
      {isPutting && (
        <PutDialog
          onClose={() => setPutting(false)}
          onDone={(key) => {
            setPutting(false)
            open(key)
          }}
        />
      )}
    </div>
  )
}

/** The introduction, which suggests one of this node's active objects to start with. */
function Welcome({ access }: { readonly access: Access }) {
  const { value } = useLoaded(
    async () => (may(access, 'operate') ? (await listKeys(false, '', PAGE)).keys : []),
    [access.right],
    REFRESH_MS
  )
  const active = value?.find(({ codeHash }) => codeHash !== undefined)
  return (
    <div class="empty">
      <p>Choose an object to see its value, and the nodes that hold its copies.</p>
      {active !== undefined && (
        <p>
          Active objects bring their own code, which those nodes run. Begin with{' '}
          <a href={linkTo('objects', active.key)}>
            <KeyName name={active.key} />
          </a>
          .
        </p>
      )}
    </div>
  )
}

/** Opens an object whose key the user knows. */
function OpenKey() {
  return (
    <form
      class="row"
      onSubmit={(event) => {
        event.preventDefault()
        location.hash = linkTo('objects', keyOfForm(event.currentTarget))
      }}
    >
      <input name="key" aria-label="Key" placeholder="Key" required autocomplete="off" spellcheck={false} />
      <OrderedBox />
      <button type="submit">Open</button>
    </form>
  )
}

function KeyList({ access, chosen }: { readonly access: Access; readonly chosen: string }) {
  const [prefix, setPrefix] = useState('')
  const [pages, setPages] = useState(1)
  // While the user types, the list stays until the next one has loaded.
  const { previous: value, error } = useLoaded(
    () => listKeys(false, prefix, pages * PAGE),
    [prefix, pages],
    REFRESH_MS
  )
  // Loaded separately, so that a group without a majority does not hold up the other keys.
  const { previous: ordered, error: orderedError } = useLoaded(
    () => listKeys(true, prefix, pages * PAGE),
    [prefix, pages],
    REFRESH_MS
  )
  const keys = [...(value?.keys ?? []), ...(ordered?.keys ?? [])].sort(byKey)
  return (
    <>
      <input
        type="search"
        aria-label="Keys that begin with"
        placeholder="Keys that begin with…"
        value={prefix}
        spellcheck={false}
        onInput={({ currentTarget }) => {
          setPrefix(currentTarget.value)
          setPages(1)
        }}
      />
      <Problem error={error} />
      {error === undefined && <Problem error={orderedError} />}
      {value !== undefined && keys.length === 0 && <NoObjects prefix={prefix} />}
      <ul class="keys">
        {keys.map((listed) => (
          <li key={listed.key}>
            <a href={linkTo('objects', listed.key)} aria-current={listed.key === chosen ? 'page' : undefined}>
              <KeyName name={listed.key} />
              {listed.codeHash !== undefined && <span class="badge">active</span>}
              {listed.versions > 1 && <span class="badge warn">{listed.versions} versions</span>}
              <small>
                {bytes(listed.stateBytes)}, {relative(listed.writtenAt)}
              </small>
            </a>
          </li>
        ))}
      </ul>
      {(value?.next ?? ordered?.next) !== undefined && (
        <button type="button" onClick={() => setPages(pages + 1)}>
          More
        </button>
      )}
      {value !== undefined && value.unread.length > 0 && (
        <p class="problem">The copies of {plural(value.unread.length, 'key')} are damaged at this node.</p>
      )}
      {ordered !== undefined && ordered.unread.length > 0 && (
        <p class="problem">Damaged: {plural(ordered.unread.length, 'ordered object')}.</p>
      )}
      <Share access={access} />
    </>
  )
}

function byKey(one: Listed, other: Listed): number {
  const [a, b] = [bareKey(one.key), bareKey(other.key)]
  return Number(a > b) - Number(a < b)
}

async function listKeys(isOrdered: boolean, prefix: string, max: number): Promise<Keys> {
  const found: Keys = { keys: [], unread: [] }
  let next: string | undefined = ''
  let keys = found.keys
  let unread = found.unread
  while (next !== undefined && keys.length < max) {
    const query = new URLSearchParams({
      prefix,
      after: next,
      limit: String(Math.min(1_000, max - keys.length))
    })
    const { body } = await ask('GET', `/v1/${isOrdered ? 'ordered' : 'keys'}?${query}`)
    keys = [...keys, ...body.keys.map((listed: Listed) => ({ ...listed, key: keyIn(isOrdered, listed.key) }))]
    unread = [...unread, ...body.unread]
    next = body.next
  }
  return { keys, unread, ...(next === undefined ? {} : { next }) }
}

function NoObjects({ prefix }: { readonly prefix: string }) {
  if (prefix !== '')
    return <p class="empty">This node has no copies of objects whose keys begin like that.</p>
  return (
    <div class="empty">
      <p>No objects yet. Put one with the button above, or in a terminal:</p>
      <pre>npx halley set colour blue --node {NODE}</pre>
    </div>
  )
}

/** Which part of all keys this node holds. Other nodes are not asked for theirs. */
function Share({ access }: { readonly access: Access }) {
  const { value } = useLoaded(findShare, [access.right], 6 * REFRESH_MS)
  if (value === undefined) return null
  const percent = Math.round(100 * value)
  if (percent >= 100) return <p class="quiet">This node has copies of all always-writable objects.</p>
  return (
    <p class="quiet">
      This node has copies of about {percent || 'less than 1'} % of the always-writable objects, and lists
      only those. Any other can be opened by its key: <OpenKey />
    </p>
  )
}

async function findShare(): Promise<number> {
  const { body: status } = await ask('GET', '/v1/status')
  if (status.placement === 'ring') {
    const { body: ring } = await ask('GET', '/v1/ring')
    const self = ring.members.find((member: { self: boolean }) => member.self)
    return self === undefined ? 0 : self.homes / ring.partitions
  }
  const { body } = await ask('GET', '/v1/peers')
  return Math.min(1, status.quorum.n / (body.peers.length + 1))
}
