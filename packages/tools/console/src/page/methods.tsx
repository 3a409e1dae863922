// The console's form for calling the methods of a class on one of its instances.
import { useState } from 'preact/hooks'
import { asUser } from './acting.tsx'
import { type ApiError, ask, type Json, jsonOf, segmentOf } from './api.ts'
import type { Instance } from './class.tsx'
import { Card, Form, Name, NodeName, Problem } from './parts.tsx'
import { plural } from './text.ts'
import { Value } from './value.tsx'

export function Methods(props: { readonly instance: Instance; readonly onCalled: () => void }) {
  const { of, id } = props.instance
  const [chosen, setChosen] = useState<string>()
  const [got, setGot] = useState<{ readonly body?: Json; readonly error?: ApiError }>({})
  const [isSending, setSending] = useState(false)
  // `http.onRequest` cannot be called as a method. It takes only requests at /v1/http.
  const methods = of.methods.filter(({ name }) => name !== 'http.onRequest')
  const method = methods.find(({ name }) => name === chosen) ?? methods[0]
  if (method === undefined) return null
  const call = async (typed: readonly string[]) => {
    setSending(true)
    try {
      const path = `/v1/classes/${of.name}/${segmentOf(id)}/${segmentOf(method.name)}`
      setGot(await ask('POST', asUser(path), { json: argumentsOf(method.parameters, typed) }))
    } catch (error) {
      setGot({ error: error as ApiError })
    }
    setSending(false)
    props.onCalled()
  }
  const { body, error } = got
  return (
    <Card title="Methods">
      <Form class="stack" onSubmit={(form) => void call(form.getAll('argument').map(String))}>
        <fieldset class="events" disabled={isSending}>
          <legend>Method</legend>
          {methods.map(({ name }) => (
            <label key={name} class="has">
              <input
                type="radio"
                name="method"
                checked={name === method.name}
                onChange={() => {
                  setChosen(name)
                  setGot({})
                }}
              />
              <Name text={name} />
            </label>
          ))}
        </fieldset>
        <div class="row arguments" key={method.name}>
          {method.parameters.map((parameter) => (
            <label key={parameter}>
              <code>
                <Name text={parameter.replace(/\s+/g, ' ')} />
              </code>
              <input name="argument" placeholder="JSON or plain text" autocomplete="off" spellcheck={false} />
            </label>
          ))}
          <button type="submit" class="primary" disabled={isSending}>
            Call
          </button>
        </div>
      </Form>
      <div aria-live="polite">
        <Problem error={error} />
        {body !== undefined && (
          <>
            <Value value={body.value} />
            <p class="quiet">
              It ran at node <NodeName id={body.coordinator} />, in{' '}
              {plural(body.usage.instructions, 'instruction')}.
            </p>
          </>
        )}
      </div>
    </Card>
  )
}

/**
 * The body of a call. Empty fields at the end are left out, and the field of a rest parameter takes JSON values with commas between them.
 * @throws ApiError JSON_INVALID
 */
function argumentsOf(parameters: readonly string[], typed: readonly string[]): string {
  const given = typed.slice(0, typed.findLastIndex((text) => text !== '') + 1).map((text, at) => {
    const parameter = parameters[at] ?? ''
    if (parameter.startsWith('...')) return jsonOf(`[${text}]`).slice(1, -1)
    // A parameter that is declared as text gets `12` as text.
    if (/^[\w$]+\??: string( =|$)/.test(parameter) && !text.startsWith('"')) return JSON.stringify(text)
    return text === '' ? 'null' : jsonOf(text)
  })
  return `[${given.join()}]`
}
