// The console's form for calling the methods of a class on one of its instances.
import { useState } from 'preact/hooks'
import { asUser } from './acting.tsx'
import { ask, type Json, jsonOf, segmentOf } from './api.ts'
import type { Instance } from './class.tsx'
import { Choice, Field, Form, Submit } from './controls.tsx'
import { useRequest } from './hooks.ts'
import { Card, CodeName, NodeName, Problem } from './parts.tsx'
import { plural } from './text.ts'
import { Value } from './value.tsx'

export function Methods(props: { readonly instance: Instance }) {
  const { of, id } = props.instance
  const [chosen, setChosen] = useState<string>()
  // `http.onRequest` cannot be called as a method. It takes only requests at /v1/http.
  const methods = of.methods.filter(({ name }) => name !== 'http.onRequest')
  const method = methods.find(({ name }) => name === chosen) ?? methods[0]
  const call = useRequest(async (form: FormData): Promise<Json> => {
    const path = `/v1/classes/${of.name}/${segmentOf(id)}/${segmentOf(method!.name)}`
    const json = argumentsOf(method!.parameters, form.getAll('argument').map(String))
    return (await ask('POST', asUser(path), { json })).body
  })
  if (method === undefined) return null
  const { result: body, error, isSending } = call
  const choose = (name: string) => {
    setChosen(name)
    call.clear()
  }
  const names = methods.map(({ name }) => name)
  return (
    <Card title="Methods">
      <Form class="stack" draft={`call ${of.name}/${id} ${method.name}`} onSubmit={call.send}>
        <Choice
          legend="Method"
          names={names}
          chosen={method.name}
          disabled={isSending}
          onChoose={choose}
        />
        <div class="row arguments" key={method.name}>
          {method.parameters.map((parameter) => {
            const label = <CodeName text={parameter.replace(/\s+/g, ' ')} />
            return (
              <Field
                key={parameter}
                name="argument"
                label={label}
                placeholder="JSON or plain text"
              />
            )
          })}
          <Submit disabled={isSending}>Call</Submit>
        </div>
      </Form>
      <div aria-live="polite">
        <Problem error={error} />
        {body !== undefined && (
          <>
            <Value value={body.value} />
            <p class="quiet">
              The method ran on node <NodeName id={body.coordinator} />, and used{' '}
              {plural(body.usage.instructions, 'instruction')}.
            </p>
          </>
        )}
      </div>
    </Card>
  )
}

/**
 * The body of a call. Empty fields at the end are left out, and the field of a rest parameter takes
 * JSON values with commas between them.
 * @throws ApiError JSON_INVALID
 */
function argumentsOf(parameters: readonly string[], typed: readonly string[]): string {
  const given = typed.slice(0, typed.findLastIndex((text) => text !== '') + 1).map((text, at) => {
    const parameter = parameters[at] ?? ''
    if (parameter.startsWith('...')) return jsonOf(`[${text}]`).slice(1, -1)
    // A parameter that is declared as text gets `12` as text.
    if (/^[\w$]+\??: string( =|$)/.test(parameter) && !text.startsWith('"'))
      return JSON.stringify(text)
    return text === '' ? 'null' : jsonOf(text)
  })
  return `[${given.join()}]`
}
