// An editor for the code of objects: CodeMirror with JavaScript, and completions for the handler
// API.
//
// It lives in a shadow tree, where it can style itself without a `<style>` element, which the
// Content Security Policy forbids.
import { autocompletion, type Completion, type CompletionContext } from '@codemirror/autocomplete'
import { javascript } from '@codemirror/lang-javascript'
import { HighlightStyle, syntaxHighlighting } from '@codemirror/language'
import { setDiagnostics } from '@codemirror/lint'
import { EditorState, type Extension } from '@codemirror/state'
import { EditorView } from '@codemirror/view'
import { tags } from '@lezer/highlight'
import { basicSetup } from 'codemirror'

/** An error in the code, with its position. Lines and columns start at 1. */
export interface Fault {
  readonly line: number
  readonly column?: number
  readonly message: string
}

export interface CodeEditor {
  setText(text: string): void
  mark(fault: Fault | undefined): void
  destroy(): void
}

/** @param onChange if absent, the editor is read-only */
export function createEditor(
  place: HTMLElement,
  text: string,
  label: string,
  onChange?: (text: string) => void
): CodeEditor {
  const root = place.shadowRoot ?? place.attachShadow({ mode: 'open' })
  const changed = EditorView.updateListener.of(({ docChanged, state }) => {
    if (docChanged) onChange?.(state.doc.toString())
  })
  const editing: Extension = onChange
    ? [changed, autocompletion({ override: [complete] })]
    : [EditorState.readOnly.of(true), EditorView.editable.of(false)]
  const view = new EditorView({
    root,
    parent: root,
    doc: text,
    extensions: [
      basicSetup,
      javascript(),
      syntaxHighlighting(COLOURS),
      THEME,
      EditorView.lineWrapping,
      EditorView.contentAttributes.of({ 'aria-label': label, tabindex: '0' }),
      editing
    ]
  })
  return {
    setText: (text) => {
      const before = view.state.doc.toString()
      if (text !== before) view.dispatch({ changes: { from: 0, to: before.length, insert: text } })
    },
    mark: (fault) =>
      view.dispatch(setDiagnostics(view.state, fault === undefined ? [] : [markOf(view, fault)])),
    destroy: () => view.destroy()
  }
}

function markOf({ state: { doc } }: EditorView, { line, column = 1, message }: Fault) {
  const { from, to, length } = doc.line(Math.min(line, doc.lines))
  const start = from + Math.min(column - 1, Math.max(0, length - 1))
  return { from: start, to, severity: 'error', message } as const
}

/** Uses the page's colours, which follow light and dark mode. */
const THEME = EditorView.theme({
  '&': { backgroundColor: 'var(--card)', color: 'var(--text)', fontSize: '13px' },
  '&.cm-focused': { outline: '2px solid var(--accent)', outlineOffset: '-2px' },
  '.cm-content': { caretColor: 'var(--text)', fontFamily: 'var(--mono)' },
  '.cm-cursor': { borderLeftColor: 'var(--text)' },
  '.cm-gutters': { backgroundColor: 'var(--card)', color: 'var(--quiet)', border: 'none' },
  '.cm-activeLine, .cm-activeLineGutter': { backgroundColor: 'transparent' },
  '&.cm-focused .cm-activeLine': { backgroundColor: 'var(--hover)' },
  '.cm-selectionBackground, &.cm-focused > .cm-scroller > .cm-selectionLayer .cm-selectionBackground':
    {
      backgroundColor: 'var(--soft)'
    },
  '.cm-tooltip': {
    backgroundColor: 'var(--card)',
    color: 'var(--text)',
    border: '1px solid var(--line)'
  },
  '.cm-tooltip-autocomplete ul li[aria-selected]': {
    backgroundColor: 'var(--accent)',
    color: 'var(--on-accent)'
  },
  '.cm-completionInfo': { maxWidth: '340px', whiteSpace: 'pre-wrap' },
  // Replaces the default background image, which the Content Security Policy forbids.
  '.cm-lintRange-error': { backgroundImage: 'none', textDecoration: 'underline wavy var(--bad)' },
  '.cm-panels': { backgroundColor: 'var(--back)', color: 'var(--text)' }
})

const COLOURS = HighlightStyle.define([
  { tag: [tags.keyword, tags.operatorKeyword, tags.self], color: 'var(--code-keyword)' },
  { tag: [tags.string, tags.special(tags.string), tags.regexp], color: 'var(--code-string)' },
  { tag: [tags.number, tags.bool, tags.null], color: 'var(--code-number)' },
  { tag: tags.comment, color: 'var(--quiet)', fontStyle: 'italic' },
  { tag: tags.function(tags.propertyName), color: 'var(--accent)' },
  { tag: tags.invalid, color: 'var(--bad)' }
])

// ── completion ──

const CALLER: readonly Completion[] = Object.entries({
  payload: 'The payload of the get or the delete',
  id: 'The node that received the request',
  address: 'The IP address of the client, if it is known',
  user: 'The user who signed the request, or signed in with a JWT',
  claims: 'The verified claims of that JWT',
  capability: 'Lets comet.reply answer later'
}).map(([label, info]) => ({ label, info, type: 'property' }))

const HANDLERS: readonly Completion[] = Object.entries({
  'onGet(caller)': 'Runs on each get, and returns the reply',
  'onPut(caller)': 'Runs when the object is created. Return null to refuse',
  'onUpdate(incoming, caller)': 'Runs when a client updates the object. Return null to refuse',
  'onDelete(caller)': 'Runs when a client deletes the object. Return true to allow it',
  'onTimer(timer)': 'Runs when a timer is due',
  'onMerge(siblings)': 'Merges concurrent versions into one state',
  'onUpgrade(previous, caller)': 'Runs when the object gets new code',
  'onMessage(message, caller)': 'Runs for a message from another ordered object',
  'onAnswer(answer)': 'Runs when a message or a webhook of the object is answered',
  'selectReplicas(neighbors)': 'Chooses nodes for extra copies'
}).map(([head, info]) => ({
  label: head.replace(/\(.*/, ''),
  detail: head.replace(/^\w+/, ''),
  apply: `${head} {\n    \n  }`,
  info,
  type: 'method'
}))

const GLOBALS: readonly Completion[] = [
  { label: 'comet', info: 'The API for talking to the node and the network', type: 'variable' },
  { label: 'crdt', info: 'Declares how a field merges, as in crdt.counter()', type: 'variable' },
  { label: 'local', info: 'The state of this replica, which is never replicated', type: 'variable' }
]

const MEMBERS: Readonly<Record<string, readonly Completion[]>> = {
  comet: COMET.map(({ name, type, about }) => ({
    label: name,
    info: `${name}${type}\n${about}`,
    type: 'method'
  })),
  caller: CALLER
}

function complete(context: CompletionContext) {
  const member = context.matchBefore(/\b(?:comet|caller)\.\w*/)
  if (member !== null) {
    const [object = ''] = member.text.split('.')
    return {
      from: member.from + object.length + 1,
      options: MEMBERS[object] ?? [],
      validFor: /^\w*$/
    }
  }
  const word = context.matchBefore(/(?<![.\w])\w+/)
  if (word === null && !context.explicit) return null
  return { from: word?.from ?? context.pos, options: [...HANDLERS, ...GLOBALS], validFor: /^\w*$/ }
}
