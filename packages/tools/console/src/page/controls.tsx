// The buttons, fields and forms that the console's sections share.
import type { ButtonHTMLAttributes, ComponentChildren } from 'preact'
import { useId, useLayoutEffect, useRef } from 'preact/hooks'
import { keepDraft, readDraft } from './drafts.ts'
import { goTo } from './hooks.ts'
import { Name } from './parts.tsx'

/** The attributes that disable a control. Unlike `disabled`, they let it keep the focus. */
function disabledIf(isDisabled: boolean | undefined) {
  return isDisabled && { 'aria-disabled': true, onClick: (event: Event) => event.preventDefault() }
}

type ButtonProps = ButtonHTMLAttributes<HTMLButtonElement> & {
  readonly disabled?: boolean | undefined
}

export function Button({ disabled, ...attributes }: ButtonProps) {
  return <button type="button" {...attributes} {...disabledIf(disabled)} />
}

/** The main button of a form. */
export function Submit(props: ButtonProps) {
  return <Button type="submit" class="primary" {...props} />
}

/** The controls that send a request or end a dialog. */
const DECISIVE = '[type="submit"], dialog .end > *'

/**
 * Makes a double click count once, if either click hits a DECISIVE control. Disabling the control
 * during the request is not enough, because a node may answer between the two clicks.
 */
export function ignoreDoubleClicks(): void {
  let wasDecisive = false
  const check = (event: MouseEvent) => {
    const isDecisive = (event.target as Element).closest(DECISIVE) !== null
    // `detail` counts the clicks in quick succession, and is 0 for the keyboard.
    if (event.detail <= 1) wasDecisive = isDecisive
    else if (wasDecisive || isDecisive) {
      event.preventDefault()
      event.stopPropagation()
    }
  }
  addEventListener('click', check, { capture: true })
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
  return (
    <input
      spellcheck={false}
      onInput={(event) => onText?.(event.currentTarget.value)}
      {...attributes}
    />
  )
}

/** Narrows a list to the keys that begin with a text. */
export function PrefixInput(props: {
  label: string
  prefix: string
  onText: (prefix: string) => void
}) {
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
  const { title, children, onChange, disabled, ...attributes } = props
  return (
    <label class="check" title={title}>
      <input
        type="checkbox"
        {...attributes}
        {...disabledIf(disabled)}
        onChange={(event) => onChange?.(event.currentTarget.checked)}
      />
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
    <fieldset class="events">
      <legend>{legend}</legend>
      {names.map((name) => (
        <label key={name} class={has(name) ? 'has' : ''}>
          <input
            type="radio"
            name={legend.toLowerCase()}
            checked={name === chosen}
            {...disabledIf(disabled)}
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
  /** Keeps the texts of the fields that have a `name`, as the draft of this name. */
  readonly draft?: string
  readonly onSubmit: (form: FormData) => void
  readonly children: ComponentChildren
}) {
  const { draft } = props
  const form = useRef<HTMLFormElement>(null)
  useLayoutEffect(() => {
    const texts = draft === undefined ? undefined : readDraft<string[]>(draft)
    for (const [at, field] of textFieldsOf(form.current).entries())
      field.value = texts?.[at] ?? field.value
  }, [draft])
  const keep = ({ target }: Event) => {
    const fields = textFieldsOf(form.current)
    if (draft === undefined || !fields.includes(target as HTMLInputElement)) return
    keepDraft(
      draft,
      fields.map(({ value }) => value)
    )
  }
  return (
    <form
      ref={form}
      class={props.class}
      onInput={keep}
      onSubmit={(event) => {
        event.preventDefault()
        props.onSubmit(new FormData(event.currentTarget))
      }}
    >
      {props.children}
    </form>
  )
}

function textFieldsOf(form: HTMLFormElement | null): HTMLInputElement[] {
  return [
    ...(form?.querySelectorAll<HTMLInputElement>('input[name]:not([type]), textarea[name]') ?? [])
  ]
}

/** A form that goes to the page of the instance or run whose id is entered. */
export function OpenById({
  placeholder,
  linkOf
}: {
  placeholder: string
  linkOf: (id: string) => string
}) {
  return (
    <Form class="row" onSubmit={(form) => goTo(linkOf(String(form.get('id'))))}>
      <Input name="id" aria-label="Id" placeholder={placeholder} required autocomplete="off" />
      <button type="submit">Open</button>
    </Form>
  )
}
