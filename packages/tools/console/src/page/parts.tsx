// UI components shared by the console's sections.

import type { SvgElement } from '@halley/drawing'
import { type ComponentChildren, createContext, Fragment, h, type VNode } from 'preact'
import { useContext, useEffect, useRef } from 'preact/hooks'
import type { ApiError } from './api.ts'
import { linkTo } from './hooks.ts'
import { bareKey, isOrdered } from './keys.ts'
import { grouped, printable, shortId } from './text.ts'

/** Shows an error, with advice on what to do. */
export function Problem({ error }: { readonly error: ApiError | undefined }) {
  if (error === undefined) return null
  if (error.code === 'NOT_A_HOME' && error.details?.method === undefined) return <PartialView lacks="this" />
  // A method chooses its own codes, so Halley's advice does not apply.
  const remedy =
    error.details?.method === undefined && Object.hasOwn(REMEDIES, error.code)
      ? REMEDIES[error.code]
      : undefined
  return (
    <div class="problem" role="alert">
      <p>
        {printable(error.message)} <code>{error.code}</code>
      </p>
      {remedy && (
        <p>
          <WithCode text={remedy} />
        </p>
      )}
    </div>
  )
}

/** Says that an open network does not show something to this node. That is not an error, so it is not styled as one. */
export function PartialView({ lacks }: { readonly lacks: string }) {
  return (
    <p class="quiet">
      <span class="badge">partial</span> This node cannot see {lacks}. On an open network, nodes show what
      they store only to its other homes, and to those that <code>--allow-export</code> names.
    </p>
  )
}

/** Text in which backticks mark code. */
function WithCode({ text }: { readonly text: string }) {
  return (
    <Fragment>
      {text.split('`').map((part, at) => (at % 2 === 0 ? part : <code key={at}>{part}</code>))}
    </Fragment>
  )
}

/** User-supplied text, such as a key, isolated in its own writing direction. */
export function Name({ text }: { readonly text: string }) {
  return <bdi class="name">{printable(text)}</bdi>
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

/** Chooses the key space. In a form, its field is called `ordered`. */
export function OrderedBox(props: {
  readonly checked?: boolean
  readonly defaultChecked?: boolean
  readonly disabled?: boolean
  readonly onChange?: (isOrdered: boolean) => void
}) {
  const { onChange, ...state } = props
  return (
    <label class="check" title="An ordered object has one order of events, and needs a majority of its nodes">
      <input
        type="checkbox"
        name="ordered"
        {...state}
        onChange={({ currentTarget }) => onChange?.(currentTarget.checked)}
      />
      Ordered
    </label>
  )
}

export function NodeName({ id, self }: { readonly id: string; readonly self?: string | undefined }) {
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
    ...drawn.children.map((child) => (typeof child === 'string' ? child : Drawing({ drawn: child })))
  )
}

/** A modal dialog. Escape closes it. */
export function Dialog(props: {
  readonly title: string
  readonly onClose: () => void
  readonly children: ComponentChildren
}) {
  const dialog = useRef<HTMLDialogElement>(null)
  useEffect(() => {
    dialog.current?.showModal()
  }, [])
  return (
    <dialog ref={dialog} onClose={props.onClose} aria-labelledby="dialog-title">
      <h2 id="dialog-title">{props.title}</h2>
      {props.children}
    </dialog>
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

export function BackToObjects() {
  return (
    <a class="back" href={linkTo('objects')}>
      Objects
    </a>
  )
}

/** A form that goes to the page of the instance or run whose id is entered. */
export function OpenById({ placeholder, linkOf }: { placeholder: string; linkOf: (id: string) => string }) {
  return (
    <Form
      class="row"
      onSubmit={(form) => {
        location.hash = linkOf(String(form.get('id')))
      }}
    >
      <input
        name="id"
        aria-label="Id"
        placeholder={placeholder}
        required
        autocomplete="off"
        spellcheck={false}
      />
      <button type="submit">Open</button>
    </Form>
  )
}

/** A form that calls `onSubmit` instead of loading another page. */
export function Form(props: {
  readonly class: string
  readonly onSubmit: (form: FormData) => void
  readonly children: ComponentChildren
}) {
  return (
    <form
      class={props.class}
      onSubmit={(event) => {
        event.preventDefault()
        props.onSubmit(new FormData(event.currentTarget))
      }}
    >
      {props.children}
    </form>
  )
}

/** The titles of a table's columns. */
export function Heads({ names }: { readonly names: readonly ComponentChildren[] }) {
  return (
    <thead>
      <tr>
        {names.map((name, at) => (
          <th key={at} scope="col">
            {name}
          </th>
        ))}
      </tr>
    </thead>
  )
}
