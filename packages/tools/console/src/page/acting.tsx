// Lets the user of the web console act as any application user, by entering a name and claims.
// Handlers then see that user: in code trials, in the Play section, and in gets, puts, deploys and
// deletes at the node.
import { useState } from 'preact/hooks'
import { Button, Field, Form, Submit } from './controls.tsx'
import { Dialog } from './dialogs.tsx'
import { printable } from './text.ts'

interface Acting {
  readonly user?: string
  /** JSON. */
  readonly claims?: string
}

let current: Acting = {}

export function acting(): Acting {
  return current
}

/** Adds the user to the path of a request that runs handlers. */
export function asUser(path: string): string {
  if (current.user === undefined) return path
  return `${path}${path.includes('?') ? '&' : '?'}${new URLSearchParams({ ...current })}`
}

/** The button in the header, and its dialog. */
export function ActAs() {
  const [isOpen, setOpen] = useState(false)
  const [isWrong, setWrong] = useState(false)
  const choose = (form: FormData) => {
    const [user = '', claims = ''] = ['user', 'claims'].map((name) => String(form.get(name)).trim())
    const isValid = user === '' || claims === '' || isJsonObject(claims)
    setWrong(!isValid)
    if (!isValid) return
    current = user === '' ? {} : { user, ...(claims !== '' && { claims }) }
    setOpen(false)
  }
  return (
    <>
      <Button onClick={() => setOpen(true)}>
        {current.user === undefined ? 'Act as…' : `Acting as ${printable(current.user)}`}
      </Button>
      {isOpen && (
        <Dialog title="Act as a user" onClose={() => setOpen(false)}>
          <Form class="stack" draft="acting" onSubmit={choose}>
            <Field
              label="User"
              name="user"
              defaultValue={current.user}
              placeholder="nobody"
              autocomplete="on"
            />
            <Field
              label="Claims, as JSON"
              name="claims"
              defaultValue={current.claims}
              placeholder='{"role": "admin"}'
              autocomplete="on"
            />
            {isWrong && (
              <p class="bad" role="alert">
                Claims must be a JSON object.
              </p>
            )}
            <p class="quiet">
              Handlers see these as <code>caller.user</code> and <code>caller.claims</code>. To act
              as a user on the real cluster, your token needs the scope “operate”.
            </p>
            <Submit>Apply</Submit>
          </Form>
        </Dialog>
      )}
    </>
  )
}

function isJsonObject(text: string): boolean {
  try {
    return text.startsWith('{') && JSON.parse(text) !== null
  } catch {
    return false
  }
}
