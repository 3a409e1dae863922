// The part of an ordered object's page in the console that shows its rows, a page at a time. Listing them runs no handler, and needs the `operate` right.
import { useState } from 'preact/hooks'
import { ask, type Json, objectPath } from './api.ts'
import { useLoaded } from './hooks.ts'
import { Card, Name, Problem } from './parts.tsx'
import { bytes, plural } from './text.ts'
import { Value } from './value.tsx'

const PAGE = 20

/** Lines of a value that are shown before it is folded. */
const LINES = 6

export function Rows({ name, revision }: { readonly name: string; readonly revision: number }) {
  // `cursors` has the parameter `after` of each page up to the current one, except the first.
  const [{ prefix, cursors }, setQuery] = useState({ prefix: '', cursors: [] as readonly string[] })
  const after = cursors.at(-1)
  const query = new URLSearchParams({ prefix, limit: String(PAGE), ...(after !== undefined && { after }) })
  const { previous: page, error } = useLoaded(
    async () => (await ask('GET', objectPath(name, `/rows?${query}`))).body,
    [name, String(query), revision]
  )
  const turnTo = (cursors: readonly string[]) => () => setQuery({ prefix, cursors })
  return (
    <Card
      title="Rows"
      aside={page && <span class="quiet">{`${plural(page.count, 'row')}, ${bytes(page.bytes)}`}</span>}
    >
      <div class="row">
        <input
          type="search"
          aria-label="Rows whose keys begin with"
          placeholder="Keys that begin with…"
          value={prefix}
          spellcheck={false}
          onInput={({ currentTarget }) => setQuery({ prefix: currentTarget.value, cursors: [] })}
        />
        <button type="button" disabled={after === undefined} onClick={turnTo(cursors.slice(0, -1))}>
          Previous
        </button>
        <button
          type="button"
          disabled={page?.next === undefined || page.next === after}
          onClick={turnTo([...cursors, page?.next])}
        >
          Next
        </button>
      </div>
      <Problem error={error} />
      {page?.rows.length === 0 && <p class="quiet">There are no such rows.</p>}
      {page?.rows.map(({ key, value }: Json) => (
        <figure class="stored-row" key={key}>
          <figcaption>
            <Name text={key} />
          </figcaption>
          <Value value={value} lines={LINES} />
        </figure>
      ))}
    </Card>
  )
}
