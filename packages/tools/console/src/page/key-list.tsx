// The list in the console's Objects section: the classes, and the other keys grouped by prefix
// (listing.ts).
import type { ClassView } from 'halley'
import { useState } from 'preact/hooks'
import { NODE, read } from './api.ts'
import { summaryOf } from './class.tsx'
import { Button, PrefixInput } from './controls.tsx'
import { COSTLY, linkTo, linkToClass, useLoaded } from './hooks.ts'
import { isInternal, keyIn } from './keys.ts'
import { type Entry, listEntries, parentOf } from './listing.ts'
import { KeyName, Name, PartialView, Problem } from './parts.tsx'
import { bytes, grouped, plural, relative } from './text.ts'

export const REFRESH_MS = 5_000

export function ClassList(props: {
  readonly classes: readonly ClassView[]
  readonly chosen: string | undefined
}) {
  return (
    <ul class="keys" aria-label="Classes">
      {props.classes.map((view) => (
        <li key={view.name}>
          <a
            href={linkToClass(view.name)}
            aria-current={view.name === props.chosen ? 'page' : undefined}
          >
            <Name text={view.name} />
            <span class="badge">{view.isWorkflow ? 'workflow' : 'class'}</span>
            <small>{summaryOf(view)}</small>
          </a>
        </li>
      ))}
    </ul>
  )
}

/**
 * Loads the ordered or the always-writable keys. The two load separately, so that a Raft group
 * without a majority does not delay the other keys.
 */
function useEntries(isOrdered: boolean, prefix: string, pages: number) {
  const list = isOrdered ? '/v1/ordered?partial&' : '/v1/keys?'
  const readPage = (after: string) => read(list + new URLSearchParams({ prefix, after }))
  const load = () => listEntries(readPage, prefix, pages)
  const { previous, error } = useLoaded(load, [prefix, pages], REFRESH_MS, COSTLY)
  // While the user types, the list stays until the next one has loaded.
  return {
    ...previous,
    entries: previous?.entries.map((entry) => ({ ...entry, isOrdered })),
    error
  }
}

export function KeyList(props: {
  readonly chosen: string
  readonly classes: readonly ClassView[]
  readonly chosenClass: string | undefined
}) {
  const { chosen, classes, chosenClass } = props
  const [{ prefix, pages }, setQuery] = useState({ prefix: '', pages: 1 })
  const setPrefix = (prefix: string) => setQuery({ prefix, pages: 1 })
  const [plain, ordered] = [useEntries(false, prefix, pages), useEntries(true, prefix, pages)]
  const matching = classes.filter(({ name }) => name.startsWith(prefix))
  // The instances of a class would form the group `CLASS/`, but the class has an entry of its own.
  const entries = [...(plain.entries ?? []), ...(ordered.entries ?? [])]
    .filter(
      ({ name, isOrdered }) =>
        !classes.some((one) => `${one.name}/` === name && one.ordered === isOrdered)
    )
    .sort((a, b) => Number(a.name > b.name) - Number(a.name < b.name))
  const hasMore = plain.hasMore || ordered.hasMore
  return (
    <>
      <div class="row">
        {prefix !== '' && <Button onClick={() => setPrefix(parentOf(prefix))}>Up</Button>}
        <PrefixInput label="Keys that begin with" prefix={prefix} onText={setPrefix} />
      </div>
      <Problem error={plain.error ?? ordered.error} />
      {matching.length > 0 && <ClassList classes={matching} chosen={chosenClass} />}
      {plain.entries !== undefined && entries.length + matching.length === 0 && !hasMore && (
        <NoObjects prefix={prefix} />
      )}
      <ul class="keys">
        {entries.map((entry) => (
          <li key={keyIn(entry.isOrdered, entry.name)}>
            {entry.count > 1 || entry.isCut ? (
              <Button onClick={() => setPrefix(entry.name)}>
                <KeyName name={keyIn(entry.isOrdered, `${entry.name}…`)} />
                <small>
                  {grouped(entry.count)}
                  {entry.isCut && ' or more'} objects
                </small>
              </Button>
            ) : (
              <KeyLink
                listed={{ ...entry.first, key: keyIn(entry.isOrdered, entry.first.key) }}
                chosen={chosen}
              />
            )}
          </li>
        ))}
      </ul>
      {hasMore && <Button onClick={() => setQuery({ prefix, pages: pages + 1 })}>More</Button>}
      {ordered.isPartial && <PartialView lacks="all ordered objects" />}
      {!!plain.unread && (
        <p class="problem">The copies of {plural(plain.unread, 'key')} are damaged on this node.</p>
      )}
      {!!ordered.unread && (
        <p class="problem">The data of {plural(ordered.unread, 'ordered object')} is damaged.</p>
      )}
    </>
  )
}

function KeyLink({ listed, chosen }: { readonly listed: Entry['first']; readonly chosen: string }) {
  return (
    <a
      href={linkTo('objects', listed.key)}
      aria-current={listed.key === chosen ? 'page' : undefined}
    >
      <KeyName name={listed.key} />
      {isInternal(listed.key) && <span class="badge">internal</span>}
      {listed.codeHash !== undefined && <span class="badge">active</span>}
      {listed.versions > 1 && <span class="badge warn">{listed.versions} versions</span>}
      <small>
        {bytes(listed.stateBytes)}, {relative(listed.writtenAt)}
      </small>
    </a>
  )
}

function NoObjects({ prefix }: { readonly prefix: string }) {
  if (prefix !== '') return <p class="empty">This node stores no keys with that prefix.</p>
  return (
    <div class="empty">
      <p>No objects yet. Create one with the Put button above, or from a terminal:</p>
      <pre>npx halley set colour blue --node {NODE}</pre>
    </div>
  )
}
