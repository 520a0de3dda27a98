import{D as a}from"./index-O-VLmYEj.js";const t=(e,o)=>a("api/clew/breakdown",e,o);export{t as g};
