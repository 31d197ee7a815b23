/** Reports progress. Called often, so the text is built only when it is shown. */
export type ReportProgress = (text: () => string) => Promise<void>;
