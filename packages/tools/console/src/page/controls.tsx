// The buttons, fields, forms and dialogs that the console's sections share.
import type { ButtonHTMLAttributes, ComponentChildren } from 'preact'
import { useEffect, useId, useRef, useState } from 'preact/hooks'
import { goTo, useRequest } from './hooks.ts'
import { Name, Problem } from './parts.tsx'

export function Button(props: ButtonHTMLAttributes<HTMLButtonElement>) {
  return <button type="button" {...props} />
}

/** The main button of a form. */
export function Submit(props: ButtonHTMLAttributes<HTMLButtonElement>) {
  return <button type="submit" class="primary" {...props} />
}

interface InputProps {
  readonly id?: string
  readonly name?: string
  readonly value?: string
  readonly defaultValue?: string | undefined
  readonly placeholder?: string
  readonly required?: boolean
  readonly size?: number
  readonly autocomplete?: 'on' | 'off'
  readonly onText?: (text: string) => void
}

/** A line for keys, JSON and other text that is not prose. */
export function Input({ onText, ...attributes }: InputProps) {
  return <input spellcheck={false} onInput={(event) => onText?.(event.currentTarget.value)} {...attributes} />
}

/** Narrows a list to the keys that begin with a text. */
export function PrefixInput(props: { label: string; prefix: string; onText: (prefix: string) => void }) {
  return (
    <input
      type="search"
      aria-label={props.label}
      placeholder="Keys that begin with…"
      value={props.prefix}
      spellcheck={false}
      onInput={({ currentTarget }) => props.onText(currentTarget.value)}
    />
  )
}

interface FieldProps extends InputProps {
  readonly label: ComponentChildren
  /** The label is beside the input, and not above it. */
  readonly isInline?: true
}

export function Field({ label, isInline, ...input }: FieldProps) {
  const id = useId()
  return (
    <label for={id} class={isInline && 'row'}>
      {label}
      <Input id={id} autocomplete="off" {...input} />
    </label>
  )
}

interface CheckProps {
  readonly checked?: boolean
  readonly defaultChecked?: boolean
  readonly disabled?: boolean
  readonly onChange?: (isChecked: boolean) => void
}

/** A checkbox. The children are its label. */
export function Check(props: CheckProps & { name?: string; title?: string; children: string }) {
  const { title, children, onChange, ...attributes } = props
  return (
    <label class="check" title={title}>
      <input type="checkbox" {...attributes} onChange={(event) => onChange?.(event.currentTarget.checked)} />
      {children}
    </label>
  )
}

/** Chooses the key space. In a form, its field is called `ordered`. */
export function OrderedBox(props: CheckProps) {
  const title =
    'An ordered object behaves like a single copy, and works only while a majority of its nodes are reachable'
  return (
    <Check name="ordered" title={title} {...props}>
      Ordered
    </Check>
  )
}

/** Radio buttons for one of several names. */
export function Choice(props: {
  readonly legend: string
  readonly names: readonly string[]
  readonly chosen: string
  readonly onChoose: (name: string) => void
  /** Whether a name is shown in full colour. Default: all are. */
  readonly has?: (name: string) => boolean
  readonly disabled?: boolean
}) {
  const { legend, names, chosen, onChoose, has = () => true, disabled } = props
  return (
    <fieldset class="events" disabled={disabled}>
      <legend>{legend}</legend>
      {names.map((name) => (
        <label key={name} class={has(name) ? 'has' : ''}>
          <input
            type="radio"
            name={legend.toLowerCase()}
            checked={name === chosen}
            onChange={() => onChoose(name)}
          />
          <Name text={name} />
        </label>
      ))}
    </fieldset>
  )
}

/** The buttons that turn the pages of a list. */
export function Pager(props: {
  /** The cursor of each page up to the current one, except the first. */
  readonly cursors: readonly string[]
  /** The cursor of the next page, if there is one. */
  readonly next: string | undefined
  readonly onTurn: (cursors: readonly string[]) => void
  readonly labels?: readonly [back: string, forward: string]
}) {
  const { cursors, next, onTurn, labels: [back, forward] = ['Previous', 'Next'] } = props
  return (
    <>
      <Button disabled={cursors.length === 0} onClick={() => onTurn(cursors.slice(0, -1))}>
        {back}
      </Button>
      <Button disabled={next === undefined} onClick={() => onTurn([...cursors, next as string])}>
        {forward}
      </Button>
    </>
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

/** A form that goes to the page of the instance or run whose id is entered. */
export function OpenById({ placeholder, linkOf }: { placeholder: string; linkOf: (id: string) => string }) {
  return (
    <Form class="row" onSubmit={(form) => goTo(linkOf(String(form.get('id'))))}>
      <Input name="id" aria-label="Id" placeholder={placeholder} required autocomplete="off" />
      <button type="submit">Open</button>
    </Form>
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

export interface RequestProps {
  readonly title: string
  /** The label of the button that confirms. */
  readonly verb: string
  readonly isDanger?: boolean
  readonly closeLabel?: string
  readonly send: (form: FormData) => Promise<unknown>
  readonly children: ComponentChildren
}

/** A button that opens a `RequestDialog`. */
export function RequestButton({ label, ...request }: RequestProps & { readonly label: string }) {
  const [isOpen, setOpen] = useState(false)
  return (
    <>
      <Button onClick={() => setOpen(true)}>{label}</Button>
      {isOpen && <RequestDialog {...request} onClose={() => setOpen(false)} />}
    </>
  )
}

/** A dialog that sends a request when the user confirms. It shows the error of that request, and otherwise closes. */
export function RequestDialog(props: RequestProps & { readonly onClose: () => void }) {
  const { title, verb, isDanger, closeLabel = 'Cancel', send, onClose, children } = props
  const request = useRequest((form: FormData) => send(form).then(onClose))
  return (
    <Dialog title={title} onClose={onClose}>
      <Form class="stack" onSubmit={request.send}>
        {children}
        <Problem error={request.error} />
        <div class="row end">
          <Button onClick={onClose}>{closeLabel}</Button>
          <Submit class={isDanger ? 'danger' : 'primary'} disabled={request.isSending}>
            {verb}
          </Submit>
        </div>
      </Form>
    </Dialog>
  )
}
