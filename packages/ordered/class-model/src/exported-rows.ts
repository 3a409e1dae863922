// Converts between an object's attachments (the keyed values stored beside its state) and the rows
// of an export. An export has the connections of the object's room first, and then its rows. The
// state of a room lists who has joined, so a restored room needs the connections too, or `onLeave`
// would never run for them.
import {
  type Attachment,
  type Attachments,
  CONNECTIONS_TABLE,
  type EncodedValue,
  type ExportedRow,
  justBefore,
  LEAVING_TABLE,
  ROWS_TABLE,
  type Span,
  textKey
} from '@halley/model'
import { isConnectionName } from './rooms.ts'
import { encodedRow, rowName, spanOfRows } from './rows.ts'

export type RowPosition = Omit<ExportedRow, 'value'>

export function attachmentName({ key, connection }: RowPosition): string {
  return connection ? textKey(key) : rowName(key)
}

export function exportedRow(attachment: Attachment): ExportedRow<EncodedValue> {
  const [key, value] = attachment
  return isConnectionName(key) ? { key, value, connection: true } : encodedRow(attachment)
}

export function spanOfExport(after?: RowPosition): Span {
  return { ...spanOfRows({}), after: after ? attachmentName(after) : justBefore(CONNECTIONS_TABLE) }
}

export function hasExportedRows(attachments: Attachments): boolean {
  return attachments.totals(ROWS_TABLE).count > 0 || hasConnections(attachments)
}

export function hasConnections(attachments: Attachments): boolean {
  return attachments.totals(CONNECTIONS_TABLE).count + attachments.totals(LEAVING_TABLE).count > 0
}
