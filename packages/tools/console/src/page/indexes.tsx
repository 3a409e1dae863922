// The part of a class's page in the console that shows its indexes: the progress of their builds,
// and their entries, a page at a time. Reading them runs no code of the class, and needs the
// `operate` right.
import type { ClassStatus } from 'halley'
import { useState } from 'preact/hooks'
import { type Json, jsonOf, read } from './api.ts'
import { Check, Choice, Field, Form, Pager, Submit } from './controls.tsx'
import { dataOf, inline } from './data.ts'
import { useLoaded, useRead } from './hooks.ts'
import { Card, CodeName, Name, PartialView, Problem, Row, WideTable } from './parts.tsx'
import { bytes, grouped, plural } from './text.ts'

type Index = NonNullable<ClassStatus['indexes']>[number]

const PAGE = 20
const RELOAD_MS = 3_000

interface Props {
  readonly className: string
  readonly linkTo: (id: string) => string
}

export function Indexes(props: Props) {
  const { className } = props
  const [chosen, setChosen] = useState<string>()
  const { value, error } = useRead<{ indexes: Index[] }>(`/v1/indexes/${className}`, RELOAD_MS)
  const all = value?.indexes ?? []
  // The indexes that can be queried. While a changed index is being built, it is listed twice, and
  // its earlier definition serves the queries. `silent` lists the Raft groups that this node cannot
  // see; an index that has any cannot be queried here.
  const serving = all.filter(({ state, silent }) => state !== 'building' && silent === undefined)
  const unseen = all[0]?.silent?.length
  const index = serving.find(({ name }) => name === chosen) ?? serving[0]
  const row = ({ name, definition, state, groups, scanned, stalled, blocked, ...size }: Index) => (
    <Row key={`${name} ${state}`} head={<Name text={name} />}>
      <td>
        <Name text={definition.key.join(', ')} />
      </td>
      <td>
        {unseen === groups.all ? 'unknown' : state}
        {state === 'building' &&
          `: ${groups.ready} of ${plural(groups.all, 'group')}, ${plural(scanned, 'instance')} read`}
        {stalled !== undefined && <Name text={`; stalled: ${stalled}`} />}
        {blocked !== undefined && <Name text={`; queries fail: ${blocked}`} />}
      </td>
      <td>{grouped(size.entries)}</td>
      <td>{bytes(size.bytes)}</td>
    </Row>
  )
  return (
    <Card title="Indexes">
      <div class="indexes">
        <Problem error={error} />
        <WideTable heads={['Index', 'Key', 'State', 'Entries', 'Size']}>{all.map(row)}</WideTable>
        {unseen !== undefined && (
          <PartialView
            lacks={`the entries of ${plural(unseen, 'group')}, so it cannot run queries`}
          />
        )}
        {index !== undefined && (
          <>
            <Choice
              legend="Index"
              names={serving.map(({ name }) => name)}
              chosen={index.name}
              onChoose={setChosen}
            />
            <Entries
              key={JSON.stringify([className, index.name, index.definition])}
              {...props}
              index={index}
            />
          </>
        )}
      </div>
    </Card>
  )
}

function Entries({ className, linkTo, index }: Props & { readonly index: Index }) {
  const { key, with: carried = [] } = index.definition
  // `sent` counts the queries, to reload on each.
  const [query, setQuery] = useState({
    form: new FormData(),
    cursors: [] as readonly string[],
    sent: 0
  })
  const { form, cursors, sent } = query
  const after = cursors.at(-1)
  const { value: page, error } = useLoaded(async () => {
    const range = {
      where: whereOf(index, form),
      reverse: String(form.has('reverse')),
      limit: String(PAGE)
    }
    const parameters = new URLSearchParams({ ...range, ...(after !== undefined && { after }) })
    return read(`/v1/indexes/${className}/${index.name}?${parameters}`)
  }, [sent, after])
  const fields = [...new Set([...key, ...carried])]
  return (
    <>
      <Form
        class="row arguments"
        onSubmit={(form) => setQuery({ form, cursors: [], sent: sent + 1 })}
      >
        {key.map((field) => (
          <Field key={field} name="part" label={<CodeName text={field} />} placeholder="Any" />
        ))}
        <Check name="reverse">Highest first</Check>
        <Submit>Query</Submit>
      </Form>
      <p class="quiet">
        Fill in the fields from left to right. The last value may be a range, such as{' '}
        <code>&gt;= 10 &lt; 20</code>, or a prefix, such as <code>an*</code>.
      </p>
      <Problem error={error} />
      {index.unindexed > 0 && (
        <div class="problem">
          <p>The index cannot hold {plural(index.unindexed, 'instance')}:</p>
          <ul>
            {index.failures.map(({ id, reason }) => (
              <li key={id}>
                <Name text={id} href={linkTo(id)} />: <Name text={reason} />
              </li>
            ))}
          </ul>
        </div>
      )}
      {page?.isProvisional && (
        <p class="quiet">This list may be incomplete until all instances are upgraded.</p>
      )}
      {page?.items.length === 0 && <p class="quiet">No entries match.</p>}
      {page?.items.length > 0 && (
        <WideTable
          aria-label="Entries"
          heads={['Instance', ...fields.map((field) => <Name key={field} text={field} />)]}
        >
          {page.items.map((item: Json, at: number) => (
            <Row key={at} head={<Name text={item.id} href={linkTo(item.id)} />}>
              {fields.map((field) => (
                <td key={field}>
                  <code>{cellOf(item.fields[field])}</code>
                </td>
              ))}
            </Row>
          ))}
        </WideTable>
      )}
      <div class="row end">
        <Pager
          cursors={cursors}
          next={page?.next}
          onTurn={(cursors) => setQuery({ ...query, cursors })}
        />
      </div>
    </>
  )
}

function cellOf(json: Json): string {
  const data = dataOf(json)
  if (data === undefined) return ''
  // A date is shown as the fields of the query take it.
  return inline(data instanceof Date ? data.toJSON() : data)
}

const BOUNDS: Record<string, string> = { '>': 'gt', '>=': 'gte', '<': 'lt', '<=': 'lte' }

/**
 * The parameter `where`, as JSON. A field with `>= 10 < 20` becomes `{"gte":10,"lt":20}`, and `an*`
 * becomes `{"prefix":"an"}`. @throws ApiError JSON_INVALID
 */
function whereOf({ definition: { key, types = {} } }: Index, form: FormData): string {
  const parts = form.getAll('part').flatMap((typed, at) => {
    const [field = '', text] = [key[at], String(typed).trim()]
    // A field that is declared as text or as a date needs no quotes: `12` is then the text "12".
    const isText = (value: string) =>
      /^(?:string|date)$/.test(types[field] ?? '') && !/^(?:"|null$)/.test(value)
    const read = (value: string) => (isText(value) ? JSON.stringify(value) : jsonOf(value))
    const name = JSON.stringify(field)
    if (text === '') return []
    if (/^[<>]/.test(text)) {
      const bounds = text.matchAll(/([<>]=?)\s*("(?:[^"\\]|\\.)*"|[^<>]*)/g)
      return `${name}:{${Array.from(bounds, ([, sign = '', value = '']) => `"${BOUNDS[sign]}":${read(value.trim())}`)}}`
    }
    return `${name}:${text.endsWith('*') ? JSON.stringify({ prefix: text.slice(0, -1) }) : read(text)}`
  })
  return `{${parts}}`
}
