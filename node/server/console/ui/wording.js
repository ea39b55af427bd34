// Rewords the API's names for requests and calls. The API keeps "redact", since programs may compare those values.

/** @param {{title: string}} request */
export const titleOf = ({ title }) => title.replace(/^Redact entry (?=\d+$)/, "Erase the payload of entry ");

/** @param {{summary?: string}} described  A request or a call. */
export const summaryOf = ({ summary = "" }) => (summary === "(redacted)" ? "(erased)" : summary);

/** @param {{unseen?: string}} description */
export const unseenOf = ({ unseen }) => (unseen === "the event was redacted" ? "the event's payload was erased" : unseen);
