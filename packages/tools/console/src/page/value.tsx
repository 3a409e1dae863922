// The console's viewer of data: shows values as collapsible trees, and the differences between
// them. Everything is rendered as text, never as markup. Only expanded parts have DOM elements, so
// a value of a megabyte is shown as quickly as a small one.
import { type ComponentChildren, Fragment } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import { Button } from './controls.tsx'
import { dataOf, hexOf, inline } from './data.ts'
import { type Difference, MAX_DIFFERENCES } from './differences.ts'
import { Row, Table } from './parts.tsx'
import { grouped, jsonText, plural, printable } from './text.ts'

/** Lines that are unfolded at first, and after each click. */
const LINES = 300
/** Entries of a list or an object, and characters of a text, that are shown at first. */
const ENTRIES = 100
const CHARACTERS = 500
const BYTES = 64

/**
 * @param value in its JSON form
 * @param lines how many lines may be unfolded at first
 */
export function Value({
  value,
  lines = LINES
}: {
  readonly value: unknown
  readonly lines?: number
}) {
  return <Tree data={useMemo(() => dataOf(value), [value])} lines={lines} />
}

function Tree({ data, lines }: { readonly data: unknown; readonly lines: number }) {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: so that the keyboard can scroll it
    <pre class="value" tabIndex={0}>
      <Part value={data} name="the value" indent="" lines={lines} />
    </pre>
  )
}

interface PartProps {
  readonly value: unknown
  readonly name: string
  readonly indent: string
  readonly lines: number
}

function Part(props: PartProps) {
  const { value } = props
  if (typeof value === 'string') return <Text text={value} kind="string" />
  if (value instanceof Uint8Array) return <Bytes bytes={value} />
  return isNested(value) ? <Nested {...props} value={value} /> : <i>{inline(value)}</i>
}

/** Whether the value is an array, a plain object, a Map or a Set. */
function isNested(value: unknown): value is object {
  return (
    typeof value === 'object' &&
    value !== null &&
    !(value instanceof Date || value instanceof Uint8Array)
  )
}

function Bytes({ bytes }: { readonly bytes: Uint8Array }) {
  const [max, setMax] = useState(BYTES)
  const left = bytes.length - max
  return (
    <i>
      Bytes({hexOf(bytes.subarray(0, max))}
      {left > 0 && <More onClick={() => setMax(16 * max)}>{plural(left, 'more byte')}</More>})
    </i>
  )
}

function Text({ text, kind }: { readonly text: string; readonly kind: 'string' | 'property' }) {
  const [isWhole, setWhole] = useState(false)
  if (isWhole || text.length <= CHARACTERS) return <bdi class={kind}>{jsonText(text)}</bdi>
  return (
    <>
      <bdi class={kind}>{jsonText(text.slice(0, CHARACTERS)).slice(0, -1)}</bdi>
      <More onClick={() => setWhole(true)}>
        {plural(text.length - CHARACTERS, 'more character')}
      </More>
    </>
  )
}

interface Collection {
  readonly opening: string
  readonly closing: string
  /** What it has, in the singular. */
  readonly noun: string
  readonly length: number
  entryAt(index: number): readonly [key: unknown, item: unknown]
  /** What follows each key. If absent, the keys are not shown. */
  readonly separator?: string
}

function collectionOf(value: object): Collection {
  if (Array.isArray(value) || value instanceof Set) {
    const items = Array.isArray(value) ? value : [...value]
    const [opening, noun] = items === value ? ['[', 'item'] : ['Set [', 'element']
    return { opening, closing: ']', noun, length: items.length, entryAt: (at) => [at, items[at]] }
  }
  const pairs = value instanceof Map ? [...value] : Object.entries(value)
  const [opening, separator] = value instanceof Map ? ['Map {', ' => '] : ['{', ': ']
  return {
    opening,
    closing: '}',
    noun: 'key',
    length: pairs.length,
    entryAt: (at) => pairs[at]!,
    separator
  }
}

function Nested({ value, name, indent, lines }: PartProps & { readonly value: object }) {
  // Whether the user has unfolded it. Until the first click, it is unfolded if it fits into
  // `lines`.
  const [choice, setChoice] = useState<boolean>()
  const [max, setMax] = useState(ENTRIES)
  const { opening, closing, noun, length, entryAt, separator } = collectionOf(value)
  if (length === 0) return `${opening}${closing}`
  const count = Math.min(length, max)
  const isOpen = choice ?? Math.min(length, ENTRIES) <= lines
  const toggle = () => setChoice(!isOpen)
  const entries = Array.from({ length: isOpen ? count : 0 }, (_, at) => entryAt(at))
  const inner = `${indent}  `
  // The lines that are left go to the nested entries in equal shares.
  const share =
    ((choice ? LINES : lines) - count) / entries.filter(([, item]) => isNested(item)).length
  return (
    <>
      <Button class="fold" aria-label={printable(name)} aria-expanded={isOpen} onClick={toggle} />
      {opening}
      {entries.map(([key, item], at) => (
        <Fragment key={typeof key === 'string' ? key : at}>
          {`\n${inner}`}
          {separator !== undefined &&
            (typeof key === 'string' ? (
              <Text text={key} kind="property" />
            ) : (
              <Part value={key} name="the key" indent={inner} lines={0} />
            ))}
          {separator}
          <Part
            value={item}
            name={typeof key === 'string' ? key : inline(key)}
            indent={inner}
            lines={share}
          />
          {at < length - 1 && ','}
        </Fragment>
      ))}
      {isOpen && count < length && (
        <>
          {`\n${inner}`}
          <More onClick={() => setMax(3 * max)}>{grouped(length - count)} more</More>
        </>
      )}
      {isOpen ? (
        `\n${indent}`
      ) : (
        <>
          {opening === '{' && <Preview value={value} />}
          <More onClick={toggle}>{plural(length, noun)}</More>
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
  return (
    <bdi class="quiet">
      {short.map(([key, item]) => ` ${jsonText(key)}: ${inline(item)}`).join()}
    </bdi>
  )
}

function More({
  onClick,
  children
}: {
  readonly onClick: () => void
  readonly children: ComponentChildren
}) {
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
      {found.map(({ path, values: [before, after] }, at) => (
        <div key={`${path} ${at}`}>
          {path !== '' && <Path path={path} />}
          {before !== undefined && (
            <del>
              <Tree data={before} lines={DIFFERENCE_LINES} />
            </del>
          )}
          {after !== undefined && (
            <ins>
              <Tree data={after} lines={DIFFERENCE_LINES} />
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
        {found.map(({ path, values }, row) => (
          <Row
            key={`${path} ${row}`}
            head={path === '' ? <small>the whole value</small> : <Path path={path} />}
          >
            {values.map((value, at) => (
              <td key={at}>
                {value === undefined ? (
                  <small>absent</small>
                ) : (
                  <Tree data={value} lines={DIFFERENCE_LINES} />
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
