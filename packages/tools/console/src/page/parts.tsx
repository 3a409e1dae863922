// The components with which the console's sections show data. Those that take input are in
// controls.tsx.

import type { SvgElement } from '@halley/drawing'
import {
  type ComponentChildren,
  createContext,
  h,
  type TableHTMLAttributes,
  type VNode
} from 'preact'
import { useContext } from 'preact/hooks'
import { type Advice, adviceOn } from './advice.ts'
import type { ApiError } from './api.ts'
import { linkTo } from './hooks.ts'
import { bareKey, isOrdered } from './keys.ts'
import { grouped, printable, shortId } from './text.ts'

interface ProblemProps {
  readonly error: ApiError | undefined
  /** Replaces the console's usual advice. */
  readonly advice?: Advice | undefined
}

/** Shows an error, with advice on what to do. */
export function Problem({ error, advice }: ProblemProps) {
  if (error === undefined) return null
  if (error.code === 'NOT_A_HOME' && error.details?.method === undefined)
    return <PartialView lacks="this data" />
  const remedy = adviceOn(error, advice)
  return (
    <div class="problem" role="alert">
      <p>
        {printable(error.message)} <code>{error.code}</code>
      </p>
      {remedy && <p>{withCode(remedy)}</p>}
    </div>
  )
}

/** Text in which backticks mark code. */
function withCode(text: string): ComponentChildren {
  return text.split('`').map((part, at) => (at % 2 === 0 ? part : <code key={at}>{part}</code>))
}

/** Stands in for data that has not arrived. */
export function Loading({
  kind = 'empty',
  ...problem
}: ProblemProps & { readonly kind?: 'empty' | 'quiet' }) {
  return problem.error === undefined ? <p class={kind}>Loading…</p> : <Problem {...problem} />
}

/**
 * Says that an open network does not show something to this node. That is not an error, so it is
 * not styled as one.
 */
export function PartialView({ lacks }: { readonly lacks: string }) {
  return (
    <p class="quiet">
      <span class="badge">partial</span> This node cannot see {lacks}. On an open network, a node
      shares an object’s data only with the object’s other replicas, and with the nodes listed in
      its <code>--allow-export</code>.
    </p>
  )
}

/**
 * User-supplied text, such as a key, isolated in its own writing direction. With `href`, it is a
 * link.
 */
export function Name({ text, href }: { readonly text: string; readonly href?: string }) {
  const name = <bdi class="name">{printable(text)}</bdi>
  return href === undefined ? name : <a href={href}>{name}</a>
}

/** A name from the code of a class. */
export function CodeName({ text }: { readonly text: string }) {
  return (
    <code>
      <Name text={text} />
    </code>
  )
}

/** The key of an object, with a badge if the object is ordered. */
export function KeyName({ name }: { readonly name: string }) {
  return (
    <>
      <Name text={bareKey(name)} />
      {isOrdered(name) && <span class="badge">ordered</span>}
    </>
  )
}

export function NodeName({
  id,
  self
}: {
  readonly id: string
  readonly self?: string | undefined
}) {
  return (
    <span class="node" title={id}>
      {shortId(id)}
      {id === self && <small> this node</small>}
    </span>
  )
}

/** How much of a limit is used. */
export function Meter(props: {
  readonly label: string
  readonly used: number
  readonly allowed: number
  readonly show?: (count: number) => string
}) {
  const { label, used, allowed, show = grouped } = props
  return (
    <div class="meter">
      <span>{label}</span>
      <span>
        {show(used)} of {show(allowed)}
      </span>
      <meter min={0} max={allowed} high={allowed * 0.8} value={used} aria-label={label} />
    </div>
  )
}

/** A drawing as elements of the page. */
export function Drawing({ drawn }: { readonly drawn: SvgElement }): VNode {
  return h(
    drawn.name,
    drawn.attributes,
    ...drawn.children.map((child) =>
      typeof child === 'string' ? child : Drawing({ drawn: child })
    )
  )
}

/** The heading level of cards: one below that of their section or object. */
export const Level = createContext<'h2' | 'h3'>('h2')

export function Card(props: {
  readonly title: ComponentChildren
  readonly aside?: ComponentChildren
  readonly children: ComponentChildren
}) {
  const Heading = useContext(Level)
  return (
    <section class="card">
      <header>
        <Heading>{props.title}</Heading>
        {props.aside}
      </header>
      {props.children}
    </section>
  )
}

/** The states of runs and their steps have colours of their own (runs.css). */
export function Badge({ text }: { readonly text: string }) {
  return <span class={`badge ${text.replace(' ', '-')}`}>{text}</span>
}

/** The top of the page of an object, a class or a run. The children are its actions. */
export function Title(props: {
  name: string
  badges: readonly string[]
  children: ComponentChildren
}) {
  const { name, badges, children } = props
  return (
    <header class="title">
      <a class="back" href={linkTo('objects')}>
        Objects
      </a>
      <h2>
        <Name text={name} />
        {badges.map((badge) => (
          <Badge key={badge} text={badge} />
        ))}
      </h2>
      {children}
    </header>
  )
}

/** One entry of a `<dl>`. */
export function Fact({ term, children }: { term: ComponentChildren; children: ComponentChildren }) {
  return (
    <>
      <dt>{term}</dt>
      <dd>{children}</dd>
    </>
  )
}

interface TableProps extends TableHTMLAttributes<HTMLTableElement> {
  /** The titles of the columns. */
  readonly heads?: readonly ComponentChildren[]
}

/** The children are its rows. */
export function Table({ heads, children, ...attributes }: TableProps) {
  const titles = heads?.map((title, at) => (
    <th key={at} scope="col">
      {title}
    </th>
  ))
  return (
    <table {...attributes}>
      {titles && (
        <thead>
          <tr>{titles}</tr>
        </thead>
      )}
      <tbody>{children}</tbody>
    </table>
  )
}

/** A table that scrolls sideways on a narrow screen. */
export function WideTable(props: TableProps) {
  return (
    <div class="scroll">
      <Table {...props} />
    </div>
  )
}

/** A row of a table. The cell `head` names it, and the children are its other cells. */
export function Row({ head, children }: { head: ComponentChildren; children: ComponentChildren }) {
  return (
    <tr>
      <th scope="row">{head}</th>
      {children}
    </tr>
  )
}
