import{B as a}from"./index-DlC1pw2F.js";const t=(e,o)=>a("api/clew/breakdown",e,o);export{t as g};
