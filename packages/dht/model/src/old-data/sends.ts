// Messages and webhooks as releases up to 0.3.0 store them
// (packages/ordered/order/src/outbox/format.ts):
//
//   the sender was told of a failure   the id of the send ends with `+`
//   a webhook's body is missing        its answer has an error, although its status is a success.
//                                      Exports have this form, too
import { type MissingBody, SEND_BYTES, type SendError } from '../requests/mail.ts'

const TOLD = '+'

export function fromLegacySendId(id: string): { readonly id: string; readonly wasTold?: true } {
  return id.endsWith(TOLD) ? { id: id.replace(/\++$/, ''), wasTold: true } : { id }
}

interface Answer {
  readonly status?: number | undefined
  readonly error?: SendError | undefined
  readonly missingBody?: MissingBody | undefined
}

const ERRORS: Record<MissingBody, { readonly code: string; readonly body: string }> = {
  'too-large': { code: 'VALUE_TOO_LARGE', body: `of more than ${SEND_BYTES} bytes` },
  'cut-off': { code: 'WEBHOOK_FAILED', body: 'that was cut off' }
}

/** The error of an answer in the old form: its own, or one that says that its body is missing. */
export function toLegacyError({ status, error, missingBody }: Answer): SendError | undefined {
  if (missingBody === undefined) return error
  const { code, body } = ERRORS[missingBody]
  return { code, message: `the destination answered ${status}, with a body ${body}` }
}

/** Turns the error of an answer with a 2xx status back into `missingBody`. */
export function fromLegacyAnswer<T extends Answer>(answer: T): T {
  const { status = 0, error } = answer
  if (error === undefined || status < 200 || status >= 300) return answer
  const missingBody = error.code === ERRORS['too-large'].code ? 'too-large' : 'cut-off'
  return { ...answer, error: undefined, missingBody }
}
