// The part of an ordered object's page in the console that shows its rows, a page at a time.
// Listing them runs no handler, and needs the `operate` right.
import { useState } from 'preact/hooks'
import { type Json, objectPath, read } from './api.ts'
import { Pager, PrefixInput } from './controls.tsx'
import { useLoaded } from './hooks.ts'
import { Card, Name, Problem } from './parts.tsx'
import { bytes, plural } from './text.ts'
import { Value } from './value.tsx'

const PAGE = 20

/** Lines of a value that are shown before it is folded. */
const LINES = 6

export function Rows({ name, revision }: { readonly name: string; readonly revision: number }) {
  const [{ prefix, cursors }, setQuery] = useState({ prefix: '', cursors: [] as readonly string[] })
  const after = cursors.at(-1)
  const query = new URLSearchParams({
    prefix,
    limit: String(PAGE),
    ...(after !== undefined && { after })
  })
  const { previous: page, error } = useLoaded(
    () => read(objectPath(name, `/rows?${query}`)),
    [name, String(query), revision]
  )
  // Until the requested page has loaded, `page` is still the previous one. Its cursor has just been
  // used, so it is not offered again.
  const next = page?.next === after ? undefined : page?.next
  const narrow = (prefix: string) => setQuery({ prefix, cursors: [] })
  return (
    <Card
      title="Rows"
      aside={
        page && <span class="quiet">{`${plural(page.count, 'row')}, ${bytes(page.bytes)}`}</span>
      }
    >
      <div class="row">
        <PrefixInput label="Rows whose keys begin with" prefix={prefix} onText={narrow} />
        <Pager cursors={cursors} next={next} onTurn={(cursors) => setQuery({ prefix, cursors })} />
      </div>
      <Problem error={error} />
      {page?.rows.length === 0 && <p class="quiet">No rows match.</p>}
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
