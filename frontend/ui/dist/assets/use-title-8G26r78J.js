import{G as n}from"./index-BQC31mIQ.js";let o;function r(e){n(()=>{const t={};return o=t,document.title=`${e} · Clew`,()=>{o===t&&(document.title="Clew")}},[e])}export{r as u};
