// The console's modal dialogs. A dialog belongs to the page, and not to the part that opened it,
// because a change at the node may remove that part while the user types.
import { type ComponentChildren, Fragment, isValidElement } from 'preact'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { Advice } from './advice.ts'
import { Button, Form, Submit } from './controls.tsx'
import { forgetDraft } from './drafts.ts'
import { useRequest } from './hooks.ts'
import { Problem } from './parts.tsx'

interface Shown {
  readonly id: number
  readonly dialog: ComponentChildren
}

let lastId = 0
let setShown: (change: (before: Shown | undefined) => Shown | undefined) => void = () => {}

/**
 * Opens a dialog, in place of any other. `create` is called once, so the dialog's props do not
 * change while it is open.
 */
export function showDialog(create: (close: () => void) => ComponentChildren): void {
  const id = ++lastId
  // This closes only its own dialog. A request may end after the user has left that dialog and
  // opened another.
  const close = () => setShown((shown) => (shown?.id === id ? undefined : shown))
  setShown(() => ({ id, dialog: create(close) }))
}

/** The place of the open dialog. The page has one. */
export function Dialogs() {
  const [shown, set] = useState<Shown>()
  setShown = set
  useEffect(() => {
    const close = () => set(undefined)
    addEventListener('hashchange', close)
    return () => removeEventListener('hashchange', close)
  }, [])
  return shown && <Fragment key={shown.id}>{shown.dialog}</Fragment>
}

/** A modal dialog. Escape closes it. */
export function Dialog(props: {
  readonly title: string
  readonly onClose: () => void
  readonly children: ComponentChildren
}) {
  const dialog = useRef<HTMLDialogElement>(null)
  useLayoutEffect(() => {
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
  readonly isDisabled?: boolean
  readonly closeLabel?: string
  readonly advice?: Advice
  /** If it resolves to an element, the dialog stays open and shows that. */
  readonly send: (form: FormData) => Promise<unknown>
  /** Called for the button that closes the dialog, but not for Escape. */
  readonly onCancel?: () => void
  readonly children: ComponentChildren
}

/** A button that opens a `RequestDialog`. */
export function RequestButton({ label, ...request }: RequestProps & { readonly label: string }) {
  const open = () => showDialog((close) => <RequestDialog {...request} onClose={close} />)
  return <Button onClick={open}>{label}</Button>
}

/**
 * A dialog that sends a request when the user confirms. Until the request succeeds, the texts of
 * its named fields are kept as a draft (drafts.ts).
 */
export function RequestDialog(props: RequestProps & { readonly onClose: () => void }) {
  const {
    title,
    verb,
    isDanger,
    isDisabled,
    closeLabel = 'Cancel',
    send,
    onCancel,
    onClose
  } = props
  const [draft] = useState(`${title} ${location.hash}`)
  const { result, error, isSending, ...request } = useRequest(async (form: FormData) => {
    const outcome = await send(form)
    forgetDraft(draft)
    return isValidElement(outcome) ? outcome : void onClose()
  })
  const cancel = () => {
    onCancel?.()
    onClose()
  }
  return (
    <Dialog title={title} onClose={onClose}>
      <Form class="stack" draft={draft} onSubmit={request.send}>
        {props.children}
        <Problem error={error} advice={props.advice} />
        {result && <div role="status">{result}</div>}
        <div class="row end">
          <Button onClick={cancel}>{result ? 'Close' : closeLabel}</Button>
          <Submit class={isDanger ? 'danger' : 'primary'} disabled={isSending || isDisabled}>
            {verb}
          </Submit>
        </div>
      </Form>
    </Dialog>
  )
}

/** Asks before other code replaces what the user has typed. */
export function askToReplaceDraft(replacement: ComponentChildren, replace: () => void): void {
  showDialog((close) => (
    <RequestDialog
      title="Replace your draft?"
      verb="Replace it"
      closeLabel="Keep my draft"
      isDanger
      send={async () => replace()}
      onClose={close}
    >
      <p>
        You have changed the draft in the editor. If {replacement} replaces it, your changes are
        lost.
      </p>
    </RequestDialog>
  ))
}
