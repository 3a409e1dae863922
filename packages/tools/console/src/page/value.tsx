// The console's JSON viewer: shows values as collapsible trees, and the differences between them. Everything is rendered as text, never as
// markup. Only expanded parts have DOM elements, so a value of a megabyte is shown as quickly as a small one.
import { type ComponentChildren, Fragment } from 'preact'
import { useState } from 'preact/hooks'
import { Button } from './controls.tsx'
import { type Difference, MAX_DIFFERENCES } from './differences.ts'
import { Row, Table } from './parts.tsx'
import { grouped, jsonText, plural, printable } from './text.ts'

/** Lines that are unfolded at first, and after each click. */
const LINES = 300
/** Entries of a list or an object, and characters of a text, that are shown at first. */
const ENTRIES = 100
const CHARACTERS = 500

/** @param lines how many lines may be unfolded at first */
export function Value({ value, lines = LINES }: { readonly value: unknown; readonly lines?: number }) {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: so that the keyboard can scroll it
    <pre class="value" tabIndex={0}>
      <Part value={value} name="the value" indent="" lines={lines} />
    </pre>
  )
}

interface PartProps {
  readonly value: unknown
  readonly name: string
  readonly indent: string
  readonly lines: number
  /** Whether the value is the content of `$object`. It is then plain data, even if it looks like the JSON form of another type. */
  readonly isWrapped?: boolean
}

function Part(props: PartProps) {
  const { value } = props
  if (typeof value === 'string') return <Text text={value} kind="string" />
  if (!isNested(value)) return <i>{String(value)}</i>
  const form = props.isWrapped ? undefined : contentOf(value)
  if (!Array.isArray(form)) return <Nested {...props} value={value} />
  return (
    <>
      <i>{String(form[0])}</i>(<Part {...props} value={form[1]} />)
    </>
  )
}

/** What the JSON form `{ $object }` holds: the type and content of a Date, a Map or a Set, or a plain object that would itself look like such a form. */
function contentOf(value: object): unknown {
  return '$object' in value && Object.keys(value).length === 1 ? value.$object : undefined
}

function isNested(value: unknown): value is object {
  return typeof value === 'object' && value !== null
}

function Text({ text, kind }: { readonly text: string; readonly kind: 'string' | 'property' }) {
  const [isWhole, setWhole] = useState(false)
  if (isWhole || text.length <= CHARACTERS) return <bdi class={kind}>{jsonText(text)}</bdi>
  return (
    <>
      <bdi class={kind}>{jsonText(text.slice(0, CHARACTERS)).slice(0, -1)}</bdi>
      <More onClick={() => setWhole(true)}>{plural(text.length - CHARACTERS, 'more character')}</More>
    </>
  )
}

function Nested({ value, name, indent, lines, isWrapped }: PartProps & { readonly value: object }) {
  // Whether the user has unfolded it. Until the first click, it is unfolded if it fits into `lines`.
  const [choice, setChoice] = useState<boolean>()
  const [max, setMax] = useState(ENTRIES)
  const isList = Array.isArray(value)
  const names = isList ? undefined : Object.keys(value)
  const { length } = names ?? (value as unknown[])
  const [opening, closing] = isList ? '[]' : '{}'
  if (length === 0) return `${opening}${closing}`
  const count = Math.min(length, max)
  const isOpen = choice ?? Math.min(length, ENTRIES) <= lines
  const toggle = () => setChoice(!isOpen)
  const entries = Array.from({ length: isOpen ? count : 0 }, (_, at) => {
    const key = names?.[at] ?? `${at}`
    return [key, (value as Record<string, unknown>)[key]] as const
  })
  // The lines that are left go to the nested entries in equal shares.
  const share = ((choice ? LINES : lines) - count) / entries.filter(([, item]) => isNested(item)).length
  return (
    <>
      <Button class="fold" aria-label={printable(name)} aria-expanded={isOpen} onClick={toggle} />
      {opening}
      {entries.map(([key, item], at) => (
        <Fragment key={key}>
          {`\n${indent}  `}
          {!isList && (
            <>
              <Text text={key} kind="property" />:{' '}
            </>
          )}
          <Part
            value={item}
            name={key}
            indent={`${indent}  `}
            lines={share}
            isWrapped={!isWrapped && contentOf(value) !== undefined}
          />
          {at < length - 1 && ','}
        </Fragment>
      ))}
      {isOpen && count < length && (
        <>
          {`\n${indent}  `}
          <More onClick={() => setMax(3 * max)}>{grouped(length - count)} more</More>
        </>
      )}
      {isOpen ? (
        `\n${indent}`
      ) : (
        <>
          {!isList && <Preview value={value} />}
          <More onClick={toggle}>{plural(length, isList ? 'item' : 'key')}</More>
        </>
      )}
      {closing}
    </>
  )
}

/** The first short entries of a folded object, which tell the rows of a list apart. */
function Preview({ value }: { readonly value: object }) {
  const short = Object.entries(value)
    .slice(0, 3)
    .filter(([key, item]) => !isNested(item) && `${key}${item}`.length <= 40)
  return <bdi class="quiet">{short.map(([key, item]) => ` ${jsonText(key)}: ${jsonText(item)}`).join()}</bdi>
}

function More({ onClick, children }: { readonly onClick: () => void; readonly children: ComponentChildren }) {
  return (
    <Button class="more" onClick={onClick}>
      … {children}
    </Button>
  )
}

/** Lines that are unfolded of each value in a difference. */
const DIFFERENCE_LINES = 8

/** What was removed and added between two values. */
export function Changes({ found }: { readonly found: readonly Difference[] }) {
  return (
    <div class="difference">
      {found.map(({ path, values: [before, after] }) => (
        <div key={path}>
          {path !== '' && <Path path={path} />}
          {before !== undefined && (
            <del>
              <Value value={before} lines={DIFFERENCE_LINES} />
            </del>
          )}
          {after !== undefined && (
            <ins>
              <Value value={after} lines={DIFFERENCE_LINES} />
            </ins>
          )}
        </div>
      ))}
      <Cut found={found} />
    </div>
  )
}

/** The differences between any number of values, with a column for each. */
export function Comparison(props: {
  readonly found: readonly Difference[]
  readonly heads: readonly ComponentChildren[]
}) {
  const { found, heads } = props
  return (
    <div class="scroll">
      <Table class="comparison" heads={['Differs at', ...heads]}>
        {found.map(({ path, values }) => (
          <Row key={path} head={path === '' ? <small>the whole value</small> : <Path path={path} />}>
            {values.map((value, at) => (
              <td key={at}>
                {value === undefined ? (
                  <small>absent</small>
                ) : (
                  <Value value={value} lines={DIFFERENCE_LINES} />
                )}
              </td>
            ))}
          </Row>
        ))}
      </Table>
      {found.length === 0 && <p class="quiet">The versions have the same value.</p>}
      <Cut found={found} />
    </div>
  )
}

function Path({ path }: { readonly path: string }) {
  return (
    <code class="path">
      <bdi>{printable(path.length > CHARACTERS ? `${path.slice(0, CHARACTERS)}…` : path)}</bdi>
    </code>
  )
}

function Cut({ found }: { readonly found: readonly Difference[] }) {
  return (
    found.length === MAX_DIFFERENCES && (
      <p class="quiet">Only the first {MAX_DIFFERENCES} differences are shown.</p>
    )
  )
}
